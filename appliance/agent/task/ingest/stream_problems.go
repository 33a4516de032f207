package ingest

import (
	"strings"
	"time"

	"signalbox/appliance/agent/celeryevent"
	"signalbox/store"
)

const (
	// skipsShownFor is how long a count of skipped events is shown after it last grew.
	skipsShownFor = 24 * time.Hour
	// firstEventWithin leaves ample time for a worker's heartbeat, which comes every two seconds.
	firstEventWithin = time.Minute

	nothingHeard = "no event has arrived: if a worker is running, compare the URL and key prefix with its settings, " +
		"and leave event_exchange, fanout_prefix and fanout_patterns at their defaults"
)

// streamProblems is what a working subscription misses, or may miss.
type streamProblems struct {
	skipped   celeryevent.Skipped
	skippedAt [len(celeryevent.Skipped{})]time.Duration // by Clock.Elapsed
	warning   string
	asking    string // why workers do not answer on the control channel
	heardAny  bool
	stored    string
}

// Skip counts messages and events that were left out.
func (s *Stream) Skip(skipped celeryevent.Skipped) {
	for reason, n := range skipped {
		if n > 0 {
			s.problems.skipped[reason] += n
			s.problems.skippedAt[reason] = s.r.opts.Clock.Elapsed()
			s.problems.heardAny = true
		}
	}
}

// Warn sets a limitation of the subscription, which is shown without an alert.
func (s *Stream) Warn(warning string) { s.problems.warning = warning }

// saveProblems returns a step if their description has changed.
func (s *Stream) saveProblems(elapsed time.Duration) []streamStep {
	p := &s.problems
	var parts []string
	var total int64
	for reason, n := range p.skipped {
		if elapsed-p.skippedAt[reason] >= skipsShownFor {
			p.skipped[reason] = 0
		} else if n > 0 {
			parts = append(parts, celeryevent.Skip(reason).Describe(n))
			total += n
		}
	}
	if p.warning != "" {
		parts = append(parts, p.warning)
	}
	if p.asking != "" {
		parts = append(parts, p.asking)
	}
	if !p.heardAny && elapsed-s.began >= firstEventWithin {
		parts = append(parts, nothingHeard)
	}
	text := strings.Join(parts, "; ")
	if text == p.stored {
		return nil
	}
	p.stored = text
	return []streamStep{{change: func(tx *store.Tx) error { return setStreamProblem(tx, s.peer.ProjectNo, text, total) }}}
}
