package liveness

import (
	"context"
	"fmt"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

const (
	// reportEvery is the least time between two reports, so that a crash loop is no burst.
	reportEvery = time.Hour
	// loopAfter is how many stops after the report of a single one show a crash loop, which is reported without waiting.
	loopAfter  = 2
	timeLayout = "2006-01-02 15:04:05 UTC"
)

// runs is what the database keeps of the server's starts and stops.
type runs struct {
	Epoch      string    `json:"epoch"`               // another one means a restore: a backup is made of a running server
	Running    bool      `json:"running,omitempty"`   // until a stop that was asked for
	DownSince  time.Time `json:"down_since,omitzero"` // from an unclean stop until a start that succeeds
	Unreported outages   `json:"unreported,omitzero"`
	ReportedAt time.Time `json:"reported_at,omitzero"`
	WasSingle  bool      `json:"was_single,omitempty"` // that report was of one stop
}

// outages sums up unclean stops. Each counts from the last write before it, so on an idle server it may have been shorter.
type outages struct {
	Count int           `json:"count"`
	Total time.Duration `json:"total"`
	From  time.Time     `json:"from"`
	Until time.Time     `json:"until"`
}

func (o *outages) add(from, until time.Time) {
	if o.Count == 0 {
		o.From = from
	}
	o.Count++
	o.Total += max(until.Sub(from), time.Second) // a machine may boot with its clock behind
	o.Until = until
}

func (o outages) words() (title, detail string) {
	total := human.RoundedSpan(o.Total)
	from, until := o.From.UTC().Format(timeLayout), o.Until.UTC().Format(timeLayout)
	const rest = " Nothing was watched while it was down. Look for a crash, a lack of memory or a power cut in its log and the system's."
	if o.Count == 1 {
		return "Signalbox stopped unexpectedly and was down for up to " + total,
			fmt.Sprintf("Its last write was at %s, and it has run again since %s.", from, until) + rest
	}
	return fmt.Sprintf("Signalbox keeps crashing: it stopped unexpectedly %d times and was down for up to %s in all", o.Count, total),
		fmt.Sprintf("That was between %s and %s.", from, until) + rest
}

// Stops reports when the server has stopped without being asked to. Call Notice, Started, Run and Stopped, in that order.
type Stops struct {
	DB    *store.DB
	Clock clock.Clock
	// Report notifies inside the transaction that marks the stops as reported.
	Report  func(tx *store.Tx, title, detail string) error
	Trouble func(error)
}

// Notice dates an unclean stop. It must run before this start stamps the database.
func (s *Stops) Notice(ctx context.Context) error {
	r, err := s.read(ctx)
	if err != nil || !r.Running {
		return err
	}
	return s.change(ctx, "notice an unclean stop", func(tx *store.Tx, r *runs) (err error) {
		r.Running = false
		r.DownSince, err = store.StampedAt(tx)
		return err
	})
}

// Started ends the outage, if there is one.
func (s *Stops) Started(ctx context.Context) error {
	return s.change(ctx, "note the start", func(tx *store.Tx, r *runs) error {
		if r.Epoch != s.DB.Epoch() {
			*r = runs{Epoch: s.DB.Epoch()}
		}
		if !r.DownSince.IsZero() {
			r.Unreported.add(r.DownSince, tx.Now())
		}
		r.Running, r.DownSince = true, time.Time{}
		return nil
	})
}

// Run reports the unclean stops as soon as that is due, and returns when ctx ends.
func (s *Stops) Run(ctx context.Context) error {
	loop.Loop{Clock: s.Clock, Turn: s.report, Trouble: s.Trouble, Pause: time.Minute, MaxPause: reportEvery}.Run(ctx)
	return nil
}

func (s *Stops) report(ctx context.Context, _ bool) (next time.Time, err error) {
	r, err := s.read(ctx)
	if err != nil || r.Unreported.Count == 0 {
		return time.Time{}, err
	}
	isLoop := r.WasSingle && r.Unreported.Count >= loopAfter
	if !isLoop && s.Clock.Now().Sub(r.ReportedAt).Abs() < reportEvery {
		return r.ReportedAt.Add(reportEvery), nil
	}
	return time.Time{}, s.change(ctx, "report unclean stops", func(tx *store.Tx, r *runs) error {
		title, detail := r.Unreported.words()
		r.WasSingle = r.Unreported.Count == 1
		r.Unreported, r.ReportedAt = outages{}, tx.Now()
		return s.Report(tx, title, detail)
	})
}

// Stopped records a stop that was asked for.
func (s *Stops) Stopped(ctx context.Context) error {
	return s.change(ctx, "note the stop", func(_ *store.Tx, r *runs) error {
		r.Running = false
		return nil
	})
}

func (s *Stops) read(ctx context.Context) (r runs, err error) {
	err = s.DB.View(ctx, func(tx store.Reader) (err error) {
		r, err = selectRuns(tx)
		return err
	})
	return r, err
}

func (s *Stops) change(ctx context.Context, op string, apply func(*store.Tx, *runs) error) error {
	return s.DB.Update(ctx, op, func(tx *store.Tx) error {
		r, err := selectRuns(tx)
		if err != nil {
			return err
		}
		if err := apply(tx, &r); err != nil {
			return err
		}
		return putRuns(tx, r)
	})
}
