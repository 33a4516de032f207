package attention

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/notify"
)

const (
	// checkEvery is the pause between two turns of the watcher.
	checkEvery = 5 * time.Second
	// idleRead is how often a database without commits is read, for the conditions that end with time.
	idleRead = time.Hour
	// readPause times the duration of a read passes before the next, up to a minute, so that a large server is not kept busy.
	readPause = 50
)

// Watcher notifies of the conditions that no transaction reports. It reads the database only after a commit or when a case
// comes due, and only for conditions that some rule covers.
type Watcher struct {
	service *Service
	trouble func(error)
	changed atomic.Bool

	mu     sync.Mutex
	latest map[*condition.Condition]notify.Standing
	// These times are by Clock.Elapsed.
	firstSeen         map[*condition.Condition]map[string]time.Duration
	readAt, notBefore time.Duration
	lastError         string
	allClearPending   bool
}

// NewWatcher makes a Watcher. It passes a failure to trouble once, and keeps trying.
func NewWatcher(s *Service, trouble func(error)) *Watcher {
	return &Watcher{service: s, trouble: trouble, latest: map[*condition.Condition]notify.Standing{},
		firstSeen: map[*condition.Condition]map[string]time.Duration{}}
}

// Changed reports a commit. It does not block.
func (w *Watcher) Changed() { w.changed.Store(true) }

// Run takes turns until ctx ends.
func (w *Watcher) Run(ctx context.Context) error {
	loop.Every(ctx, w.service.src.Clock, checkEvery, checkEvery, func() { w.Turn(ctx) })
	return nil
}

// Turn checks what may have changed, and returns once the notifications are collected.
func (w *Watcher) Turn(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	src := &w.service.src
	now := src.Clock.Elapsed()
	reads := w.mayRead(now)
	due := slices.DeleteFunc(condition.All(), func(row *condition.Condition) bool { return !w.isDue(row, reads) })
	found := w.service.Check(ctx, func(row *condition.Condition) bool { return slices.Contains(due, row) })
	if ctx.Err() != nil {
		return
	}
	if reads {
		w.notBefore = now + min(readPause*(src.Clock.Elapsed()-now), time.Minute)
		clear(w.latest)
	}
	if found.err != nil {
		w.readAt = now
	}
	var cleared error
	if reads || w.allClearPending {
		w.allClearPending, cleared = src.Notifications.SendAllClears(ctx)
	}
	for _, row := range due {
		w.record(row, found, now)
	}
	reconciled := src.Notifications.Reconcile(ctx, w.latest)
	deferred := src.Notifications.SendDeferred(ctx)
	w.report(cmp.Or(found.err, cleared, reconciled, deferred))
}

// mayRead decides whether this turn reads the database, and if so, when the next read is due without a commit.
func (w *Watcher) mayRead(now time.Duration) bool {
	switch {
	case now < w.notBefore:
		return false
	case w.changed.Swap(false):
		w.readAt = now + patience // what a commit has queued becomes a concern only then
	case now >= w.readAt:
		w.readAt = now + idleRead
	default:
		return false
	}
	return true
}

func (w *Watcher) isDue(row *condition.Condition, reads bool) bool {
	src := &w.service.src
	if slices.ContainsFunc(src.Probes, func(p Probe) bool { return p.Condition == row && !p.Reads }) {
		return true
	}
	isWatched := row.Timing != condition.WithCause || row.HasIncidents
	return reads && isWatched && src.Notifications.Covers(row)
}

func (w *Watcher) record(row *condition.Condition, found *Result, now time.Duration) {
	if found.failed[row] { // nothing is known, so nothing begins or ends
		delete(w.latest, row)
		return
	}
	state := notify.Standing{Off: found.off[row]}
	seen := map[string]time.Duration{}
	for _, c := range watchedCases(row, found) {
		first, known := w.firstSeen[row][c.Key]
		if !known {
			first = now
		}
		seen[c.Key] = first
		dueAt := first + w.delay(row)
		if now < dueAt {
			w.readAt = min(w.readAt, dueAt)
		}
		state.Cases = append(state.Cases, notify.Case{Key: c.Key, Stage: c.stage, Due: now >= dueAt, Message: c.message()})
	}
	w.firstSeen[row] = seen
	w.latest[row] = state
}

// watchedCases returns what notifies of a row. An entry with several incidents is one case for each.
func watchedCases(row *condition.Condition, found *Result) (cases []Concern) {
	if !row.HasIncidents {
		return found.Of(row)
	}
	for _, c := range found.Of(row) {
		for _, key := range c.incidents {
			c.Key = key
			cases = append(cases, c)
		}
	}
	return cases
}

// delay is at least one turn: a write that fails once, for example, is no trouble.
func (w *Watcher) delay(row *condition.Condition) time.Duration {
	switch {
	case row.Timing == condition.AfterGrace, row.HasIncidents:
		return max(checkEvery, w.service.src.OfflineGrace)
	case row.Timing == condition.AfterAnHour:
		return time.Hour
	}
	return checkEvery
}

func (w *Watcher) report(err error) {
	text := fmt.Sprint(err)
	if err != nil && text != w.lastError && !errors.Is(err, context.Canceled) {
		w.trouble(err)
	}
	w.lastError = text
}

// message words a concern for a project's channels. Its readers may have no access to rooms, keys or the archive, so these get
// the words of the row, which name nothing.
func (c *Concern) message() notify.Occurrence {
	if c.Of == "" {
		return notify.ServerTrouble(c.Condition, c.Detail)
	}
	o := notify.About(c.Condition, c.ID)
	o.Causes = c.causes
	o.CatchAllsOnly = c.Condition.HasIncidents
	maps.Copy(o.Links, c.links)
	switch c.Condition.Scope {
	case condition.Project:
		o.ProjectNo, o.Name, o.Title = c.projectNo, c.Name, c.Title
		o.Detail = c.Detail + "\nNext step: `" + c.Next + "`"
		o.GroupKey, o.NotTo = c.Key, c.notTo
	case condition.Archive:
		o.Label = c.Name
	case condition.Room:
		o.RoomID, o.Name = c.RoomID, c.RoomID.String()
		o.Links["room_id"] = o.Name
		if c.Position > 0 {
			o.Links["position"] = fmt.Sprint(c.Position)
		}
	}
	return o
}
