package notify

import (
	"context"
	"time"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// offlineBatch is how many offline periods one transaction looks at.
const offlineBatch = 200

// WatchOffline collects agents that are offline for longer than the grace, each offline period once, until ctx ends. It
// sleeps until the earliest period is old enough and wakes when agents go offline. Nothing is told before the appliance
// has been up for the grace: until then agents had no chance to come back. Periods of archived projects pass in silence.
func (s *Service) WatchOffline(ctx context.Context) error {
	watch := s.hub.Watch(agent.AgentsOffline{})
	defer watch.Stop()
	loop.Loop{
		Clock:    s.opts.Clock,
		Hint:     watch.C(),
		Pause:    storePause,
		MaxPause: maxStorePause,
		Turn:     func(ctx context.Context, _ bool) (time.Time, error) { return s.lookOffline(ctx) },
		Trouble:  func(err error) { s.opts.Observer.NotifyTrouble("check for offline agents", err) },
	}.Run(ctx)
	return nil
}

// lookOffline collects what is due and returns when the next period is old enough; the zero time when there is none.
func (s *Service) lookOffline(ctx context.Context) (next time.Time, err error) {
	for {
		var due bool
		err := s.st.View(ctx, func(tx store.Reader) error {
			first, err := selectOffline(tx, 1)
			next = time.Time{}
			if err == nil && len(first) > 0 {
				next = s.tellAt(&first[0], tx.Now())
				due = !next.After(tx.Now())
			}
			return err
		})
		if err != nil || !due {
			return next, err
		}
		if err := s.st.Update(ctx, "offline agents", s.tellOffline); err != nil {
			return next, err
		}
	}
}

// tellAt is when an offline period is old enough. One that begins in the future, because the clock was set back, counts
// from now on as far as anybody knows, and is told at once rather than never.
func (s *Service) tellAt(a *OfflineAgent, now time.Time) time.Time {
	if a.Since.After(now) {
		return now
	}
	from := a.Since
	if from.Before(s.start) && !s.start.After(now) {
		from = s.start
	}
	return from.Add(s.opts.Grace)
}

func (s *Service) tellOffline(tx *store.Tx) error {
	agents, err := selectOffline(tx, offlineBatch)
	if err != nil {
		return err
	}
	for i := range agents {
		a := &agents[i]
		if s.tellAt(a, tx.Now()).After(tx.Now()) {
			break // the others are later
		}
		if err := markOffline(tx, a.No, a.Since); err != nil {
			return err
		}
		if !a.Active {
			continue
		}
		heard := "It has never connected."
		if !a.LastSeenAt.IsZero() {
			heard = "It was last seen at " + a.LastSeenAt.UTC().Format(time.RFC3339) + "."
		}
		err := s.Collect(tx, Occurrence{ProjectNo: a.ProjectNo, Trigger: AgentOffline, Name: a.Name, GroupKey: a.ID.String(),
			Title: "agent " + a.Name + " is offline", Detail: heard, At: a.Since,
			Links: map[string]string{"agent_id": a.ID.String(), "agent": a.Name, "offline_since": a.Since.UTC().Format(time.RFC3339)}})
		if err != nil {
			return err
		}
	}
	return nil
}
