package admin

import (
	"context"
	"os"
	"time"

	"signalbox/appliance/held"
	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/store"
	"signalbox/transport/api/shape"
)

// dueWork is what a backup has due, and so may have run since it was made.
type dueWork struct {
	held.Forecast
	err     error // why it is not known
	stopped bool  // it is stopped for a version that cannot hold it
}

func forecast(ctx context.Context, o *cli.Options, path string, now time.Time) (due dueWork) {
	due.err = store.ReadCopy(ctx, path, func(tx store.Reader) (err error) {
		due.Forecast, err = held.ForecastOf(tx, now)
		return err
	})
	return due
}

// field is the work in JSON; null if it is not known.
func (w dueWork) doc() cli.Document {
	type item struct {
		Kind    held.Kind  `json:"kind"`
		Name    string     `json:"name"`
		Detail  string     `json:"detail"`
		DueAt   shape.Time `json:"due_at"`
		Outcome string     `json:"outcome"`
	}
	if w.err != nil {
		return cli.Doc("due", nil)
	}
	items := []item{}
	for _, d := range w.Due {
		items = append(items, item{d.Kind, d.Name, d.Detail, shape.Time(d.At), w.outcome(d)})
	}
	return cli.Doc("due", items)
}

func (w dueWork) outcome(d held.Due) string {
	if w.stopped {
		return d.Rollback
	}
	return "held"
}

// sayDue lists the work under a heading, on stderr like the other notes of a restore.
func sayDue(o *cli.Options, w dueWork, heading string) error {
	var rows [][]string
	for _, d := range w.Due {
		rows = append(rows, []string{string(d.Kind), truncate.FitRunes(d.Name, 60), o.Out.When(new(shape.Time(d.At))),
			truncate.FitRunes(d.Detail, 120), w.outcome(d)})
	}
	o.Out.Say("%s", heading)
	return cli.WriteTable(o.Stdio.Err, []string{"KIND", "NAME", "DUE", "DETAIL", "OUTCOME"}, rows)
}

// sayHeld lists what the server will hold.
func sayHeld(o *cli.Options, w dueWork) error {
	const next = "after the start, see `signalbox held list`, then `signalbox held run ID` or `signalbox held skip ID`"
	if w.err != nil {
		o.Out.Say("the work that will be held cannot be listed (%s); %s", cli.OneLine(w.err.Error()), next)
		return nil
	}
	if w.HasFailures {
		o.Out.Say("Whether the backup's failed tasks were retried since is unknown. Check your application's records before you retry them.")
	}
	if len(w.Due) == 0 {
		return nil
	}
	if err := sayDue(o, w, "This may have run since the backup. The server will hold it, and whatever else comes due before the start:"); err != nil {
		return err
	}
	o.Out.Say(next)
	return nil
}

// previewHeld lists what a backup has due before the user confirms. A file that cannot be read is left to the checks of the restore.
func previewHeld(ctx context.Context, o *cli.Options, path string) error {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	if due := forecast(ctx, o, path, o.Now()); due.err == nil {
		return sayHeld(o, due)
	}
	return nil
}

// prepareRollback lists what is due in the snapshot. For a version that cannot hold it, the rollback stops as much as it can.
func prepareRollback(ctx context.Context, o *cli.Options, w *store.WayBack) (dueWork, error) {
	due := forecast(ctx, o, w.Snapshot.Path, o.Now())
	if due.err != nil {
		return due, due.err
	}
	if due.HasFailures {
		o.Out.Say("Retries since the snapshot are forgotten. Versions up to 0.4.0 show their tasks as not retried, and a bulk retry runs them again.")
	}
	if due.CanHold {
		w.Adapt = []string{held.SQLHoldRuleRetries}
		return due, sayHeld(o, due)
	}
	due.stopped, w.Adapt = true, due.Stop
	if len(due.Due) == 0 {
		return due, nil
	}
	if err := sayDue(o, due, "This may have run since the snapshot. The old version cannot hold it for a decision, so the rollback stops what it can:"); err != nil {
		return due, err
	}
	o.Out.Say("Keep this list. What has not run yet you must start again yourself: `schedules trigger`, `policies enable`, a new command or retry.")
	return due, nil
}
