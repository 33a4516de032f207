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
	// reportEvery is the time between two reports of a crash loop. A stop that follows another within it continues their series.
	reportEvery = time.Hour
	// loopAt is how many stops show a crash loop, which is reported without waiting.
	loopAt = 3
	// leastCalm is how long the server must run before a series counts as over.
	leastCalm  = 10 * time.Minute
	timeLayout = "2006-01-02 15:04:05 UTC"
	metaRuns   = "server_runs"
)

// runs is what the database keeps of the server's starts and stops.
type runs struct {
	Epoch     string    `json:"epoch"`               // another one means a restore: a backup is made of a running server
	Running   bool      `json:"running,omitempty"`   // until a stop that was asked for
	DownSince time.Time `json:"down_since,omitzero"` // from an unclean stop until a start that succeeds
	Series    outages   `json:"series,omitzero"`
}

// outages sums up unclean stops. Each counts from the last write before it, so on an idle server it may have been shorter.
type outages struct {
	Count int           `json:"count"`
	Total time.Duration `json:"total"`
	From  time.Time     `json:"from"`
	Until time.Time     `json:"until"`
	Apart time.Duration `json:"apart"` // the last two

	Reported   int       `json:"reported"` // the Count in the last report
	ReportedAt time.Time `json:"reported_at,omitzero"`
}

func (o *outages) add(from, until time.Time) {
	o.Apart = until.Sub(o.Until).Abs()
	if o.Count == 0 || o.isSettled() && o.Apart >= reportEvery {
		*o = outages{From: from}
	}
	o.Count++
	o.Total += max(until.Sub(from), time.Second) // a machine may boot with its clock behind
	o.Until = until
}

// isSettled is true of a single stop that was reported: that message has said that the server runs again.
func (o *outages) isSettled() bool { return o.Count == 1 && o.Reported == 1 }

// calm is how long the server must run to end the series. That is longer if its stops were far apart.
func (o *outages) calm() time.Duration {
	return max(leastCalm, 2*min(o.Apart, reportEvery/2))
}

// reportAt is when the stops since the last report are due, or zero if they can wait for the end of the series.
func (o *outages) reportAt(now time.Time) time.Time {
	switch {
	case o.Reported == 0, o.Reported < loopAt && o.Count >= loopAt:
		return now
	case o.Count == o.Reported, o.Count < loopAt:
		return time.Time{}
	case now.Sub(o.ReportedAt).Abs() >= reportEvery:
		return now
	}
	return o.ReportedAt.Add(reportEvery)
}

func (o *outages) endWords() (title, detail string) {
	title = fmt.Sprintf("Resolved: Signalbox has run for %s after it stopped unexpectedly %d times and was down for up to %s in all",
		human.RoundedSpan(o.calm()), o.Count, human.RoundedSpan(o.Total))
	_, detail = o.words()
	return title, detail
}

func (o *outages) words() (title, detail string) {
	total := human.RoundedSpan(o.Total)
	from, until := o.From.UTC().Format(timeLayout), o.Until.UTC().Format(timeLayout)
	const rest = " Nothing was watched while it was down. Look for a crash, a lack of memory or a power cut in its log and the system's."
	if o.Count == 1 {
		return "Signalbox stopped unexpectedly and was down for up to " + total,
			fmt.Sprintf("It stopped at some time after %s, and has run again since %s.", from, until) + rest
	}
	return fmt.Sprintf("Signalbox keeps crashing: it has stopped unexpectedly %d times so far and was down for up to %s", o.Count, total),
		fmt.Sprintf("That was between %s and %s.", from, until) + rest
}

// Report is a message about unclean stops.
type Report struct {
	Title, Detail string
	IsEnd         bool // the all-clear after several
}

// Stops reports when the server has stopped without being asked to. Call Notice, Started, Run and Stopped, in that order.
type Stops struct {
	DB    *store.DB
	Clock clock.Clock
	// Report notifies inside the transaction that marks the stops as reported.
	Report func(*store.Tx, Report) error
	// Restored is called inside the transaction that notes the first start after a restore.
	Restored func(*store.Tx) error
	Trouble  func(error)

	startedAt time.Duration // by Clock.Elapsed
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
	s.startedAt = s.Clock.Elapsed()
	return s.change(ctx, "note the start", func(tx *store.Tx, r *runs) error {
		if r.Epoch != "" && r.Epoch != s.DB.Epoch() {
			if err := s.Restored(tx); err != nil {
				return err
			}
		}
		if r.Epoch != s.DB.Epoch() {
			*r = runs{Epoch: s.DB.Epoch()}
		}
		if !r.DownSince.IsZero() {
			r.Series.add(r.DownSince, tx.Now())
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
	if err != nil || r.Series.Count == 0 || r.Series.isSettled() {
		return time.Time{}, err
	}
	now, calmAt := s.Clock.Now(), s.startedAt+r.Series.calm()
	dueAt := r.Series.reportAt(now)
	switch {
	case dueAt.Equal(now):
		return now, s.change(ctx, "report unclean stops", s.reportStops)
	case s.Clock.Elapsed() >= calmAt:
		return time.Time{}, s.change(ctx, "report the end of unclean stops", s.reportEnd)
	}
	return clock.Sooner(loop.Date(s.Clock, calmAt), dueAt), nil
}

func (s *Stops) reportStops(tx *store.Tx, r *runs) error {
	title, detail := r.Series.words()
	r.Series.Reported, r.Series.ReportedAt = r.Series.Count, tx.Now()
	return s.Report(tx, Report{Title: title, Detail: detail})
}

func (s *Stops) reportEnd(tx *store.Tx, r *runs) error {
	title, detail := r.Series.endWords()
	r.Series = outages{}
	return s.Report(tx, Report{Title: title, Detail: detail, IsEnd: true})
}

// Stopped records a stop that was asked for.
func (s *Stops) Stopped(ctx context.Context) error {
	return s.change(ctx, "note the stop", func(_ *store.Tx, r *runs) error {
		r.Running = false
		return nil
	})
}

func (s *Stops) read(ctx context.Context) (runs, error) {
	return store.Get(ctx, s.DB, func(tx store.Reader) (runs, error) { return store.MetaJSON[runs](tx, metaRuns) })
}

func (s *Stops) change(ctx context.Context, op string, apply func(*store.Tx, *runs) error) error {
	return s.DB.Update(ctx, op, func(tx *store.Tx) error {
		r, err := store.MetaJSON[runs](tx, metaRuns)
		if err != nil {
			return err
		}
		if err := apply(tx, &r); err != nil {
			return err
		}
		return store.SetMetaJSON(tx, metaRuns, r)
	})
}
