package capacity

import (
	"context"
	"fmt"
	"time"

	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/loop"
)

const (
	// slack is the part of the limit that is freed beyond the excess, so that the search for old rows is not made for each new one.
	slack = 20
	// historyFloor is the part of the limit that history keeps, however large the records are that are never deleted.
	historyFloor = 4
	// fastestGrowth, in bytes a second, is more than ingest can write. The size is checked before that could reach the limit.
	fastestGrowth = 32 << 20
	minCheckPause = 500 * time.Millisecond
	stuckPause    = 10 * time.Minute
)

// stuck says when, and at which size, deleting last failed to reach the limit. Zero: it did not.
type stuck struct {
	used int64
	at   time.Duration // by Clock.Elapsed
}

// excess is how much a limit deletes from a database of that size.
func excess(used, limit int64) int64 {
	if limit == 0 || used <= limit {
		return 0
	}
	return used - limit + limit/slack
}

// Enforce keeps the database within its limit until ctx ends.
func (s *Service) Enforce(ctx context.Context) error {
	for {
		pause := measureEvery
		if r := s.Latest(); r.LimitBytes > 0 {
			pause = min(pause, max(minCheckPause, time.Duration(min(r.LimitBytes-r.Used, 1<<40)/fastestGrowth)*time.Second))
		}
		timer := s.o.Clock.NewTimer(pause)
		loop.Wait(ctx, s.o.Clock, timer.C(), s.changed, nil)
		if timer.Stop(); ctx.Err() != nil {
			return nil
		}
		s.note(ctx, s.EnforceNow(ctx))
	}
}

// EnforceNow is one turn of Enforce. Turns do not overlap, or each would delete the same excess.
func (s *Service) EnforceNow(ctx context.Context) error {
	select {
	case s.enforcing <- struct{}{}:
		defer func() { <-s.enforcing }()
	case <-ctx.Done():
		return nil
	}
	if err := s.readDatabase(ctx); err != nil {
		return err
	}
	deleting, cancel := context.WithCancel(ctx)
	defer cancel()
	s.mu.Lock()
	r, last := s.report(), s.stuck
	over := excess(r.Used, r.LimitBytes) > 0
	if s.interrupt = cancel; !over {
		s.stuck = stuck{}
	}
	s.mu.Unlock()
	s.announce(context.WithoutCancel(ctx), r) // it is said only once
	if !over || s.o.Pruning.Paused() || r.stuck && r.Used < last.used+r.LimitBytes/slack && s.o.Clock.Elapsed() < last.at+stuckPause {
		return nil
	}
	if err := s.shrink(deleting, r); err != nil && deleting.Err() == nil {
		return err
	}
	if err := s.readDatabase(ctx); err != nil {
		return err
	}
	s.announce(context.WithoutCancel(ctx), s.Latest())
	return nil
}

func (s *Service) shrink(ctx context.Context, r Report) error {
	if err := s.readContents(ctx); err != nil {
		return err
	}
	spare := s.Latest().contents.bytes(partHistory, r.Used) - r.LimitBytes/historyFloor
	freed, err := s.o.History.Evict(ctx, min(excess(r.Used, r.LimitBytes), spare))
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stuck = (stuck{}); r.Used-freed > r.LimitBytes && s.limit == r.Limit {
		s.stuck = stuck{used: r.Used - freed, at: s.o.Clock.Elapsed()}
	}
	return nil
}

// announced is what was said about a limit. A server may run at its limit for years, so each message is sent once, until the
// limit is changed or far away again.
type announced struct {
	Limit  config.SizeLimit `json:"limit"`  // that was announced as near
	Events int64            `json:"events"` // evicted before that
	After  bool             `json:"after"`
}

// announce sends before it saves: a crash may repeat a message, and cannot lose one.
func (s *Service) announce(ctx context.Context, r Report) {
	s.mu.Lock()
	before := s.state.Announced
	s.mu.Unlock()
	a := before
	const next = " To keep more, enlarge the disk or raise the limit; `signalbox disk show` has details."
	if a.Limit != config.LimitUnset && !a.After && r.Evicted.Events > a.Events {
		s.o.Announce(ctx, condition.HistoryPruned, r.evictedText()+" This goes on as new tasks arrive."+next)
		a.After = true
	}
	switch {
	case !r.nearLimit(0.5, clearDays):
		a = announced{}
	case a.Limit != r.Limit && r.nearLimit(0.8, warnDays):
		s.o.Announce(ctx, condition.HistoryLimit, fmt.Sprintf("The database has %s of its limit of %s. %s%s",
			size(r.Used), size(r.LimitBytes), r.deletionText(), next))
		a = announced{Limit: r.Limit, Events: r.Evicted.Events}
	}
	if a != before && ctx.Err() == nil {
		s.mu.Lock()
		s.state.Announced = a
		s.mu.Unlock()
		s.note(ctx, s.save())
	}
}

func (r Report) nearLimit(share, days float64) bool {
	return r.LimitBytes > 0 && (float64(r.Used) >= share*float64(r.LimitBytes) || r.Forecast != nil && r.Forecast.LimitIn <= days)
}
