package rule

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

const (
	// clockSlack is how far in the future a run may be dated before the clock counts as set back.
	clockSlack = 5 * time.Second
	// longestPoll is the longest pause between two checks of a retry's outcome.
	longestPoll = 5 * time.Minute
)

// clockSetBack reports whether runs are dated in the future. They would not be due, and would use up their rule's budget, until the
// clock had caught up. ahead is how far the newest is.
func clockSetBack(tx store.Reader) (setBack bool, ahead time.Duration, err error) {
	newest, nextPoll, err := latestRunTimes(tx)
	if newest.After(tx.Now()) {
		ahead = newest.Sub(tx.Now())
	}
	return ahead > clockSlack || nextPoll.After(tx.Now().Add(longestPoll+clockSlack)), ahead, err
}

// followClock dates runs back with the clock. It keeps the distances between them, so that budgets and back-offs hold.
func (s *Service) followClock(tx *store.Tx) error {
	setBack, ahead, err := clockSetBack(tx)
	if err != nil || !setBack {
		return err
	}
	tx.Hint(s.wakeRuns)
	return backdateRuns(tx, ahead)
}

// outage is one period in which an agent is offline.
type outage struct {
	agent uuid.UUID
	since int64
}

// offlineSince is from when an outage counts: never before the server's start, and never after it was first noticed, whatever has
// happened to the clock since. noticed collects the outages that go on.
func (s *Service) offlineSince(a offlineAgent, noticed map[outage]time.Duration) time.Time {
	key, since := outage{a.id, a.since.UnixMicro()}, a.since
	at, known := s.noticed[key]
	if !known {
		at = s.o.Clock.Elapsed()
	}
	noticed[key] = at
	if date := loop.Date(s.o.Clock, at); date.Before(since) {
		since = date
	}
	return clock.Later(since, loop.Date(s.o.Clock, s.start))
}
