package attention

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/condition"
	"signalbox/appliance/notify"
)

// A Probe checks one of the server's own conditions. The composition root supplies the probes, since it knows the parts.
type Probe struct {
	Condition *condition.Condition
	Check     func(context.Context) (Finding, error)
	// Reads is set if Check reads the database or the backups' disk. The other probes run every few seconds, also on an idle server.
	Reads bool
	Key   string // of its concern, where a release has made it differ from "trouble-" and the name
}

// bootTime is how long after a start the network gets to come up, and what needs it to try again.
const bootTime = 3 * time.Minute

// Urgent is the stage at which what was only foreseen has come.
const Urgent = "urgent"

// Finding is the result of a probe. The zero value says that all is well.
type Finding struct {
	Text, Remedy  string    // sentences; Text may hold the remedy
	Since, LastAt time.Time // may be zero
	Stage         string    // a change to any value but "" notifies again
	Off           bool      // the part is not running, so the absence of trouble is no recovery
	Unproven      bool      // it is too early to tell that the trouble is over
	Measured      bool      // the absence of trouble is evidence also just after a start
	NeedsNetwork  bool      // it may be only that the machine's network is not up yet
	Amount        string    // how much, in a few words for the first line of a message; may be empty

	Title         string // in place of the row's
	Outlook       string // a sentence on what may follow, for needs_attention rules, which get no message about that
	NeedsDisk     bool   // it may be only that a disk is not mounted yet
	Tentative     bool   // it may pass by itself, so needs_attention rules do not get it yet
	CatchAllsOnly bool   // rules for one trigger do not get it yet
	AllClear      string // without trouble: what is well again, in place of the row's words
}

func (v survey) probe(ctx context.Context, p Probe) error {
	f, err := p.Check(ctx)
	if err != nil {
		return err
	}
	v.found.probed[p.Condition] = f
	v.addFinding(p.Condition, p.Key, f)
	return nil
}

// probedCase names the case of a probe that has the default key.
func probedCase(row *condition.Condition) notify.CaseID {
	return notify.CaseID{Condition: row.Name, Key: "trouble-" + row.Name}
}

func (v survey) addFinding(row *condition.Condition, key string, f Finding) {
	if f.Text == "" {
		v.began.Delete(row)
		return
	}
	first, _ := v.began.LoadOrStore(row, v.src.Clock.Now())
	text := strings.TrimSpace(f.Text + " " + f.Remedy)
	c := Concern{Key: cmp.Or(key, probedCase(row).Key), Detail: text, Next: text, Since: cmp.Or(f.Since, first.(time.Time)), LastAt: f.LastAt, Finding: f}
	c.Title, c.stage, c.catchAllsOnly = f.Title, f.Stage, f.CatchAllsOnly
	c.explanation = strings.TrimSpace(text + " " + f.Outlook)
	c.causes = v.causesOf(row)
	// Low disk space is a warning, so what follows from it is news. The other causes say that work has stopped.
	c.coveredBy = slices.DeleteFunc(slices.Clone(c.causes), func(id notify.CaseID) bool {
		return id.Condition == condition.Disk.Name || !slices.Contains(coveredRows, row)
	})
	switch {
	case f.NeedsNetwork:
		c.delay = bootTime
	case f.NeedsDisk:
		c.delay = mountTime
	}
	if f.Amount != "" {
		c.headline = "Signalbox: " + row.Title + ": " + f.Amount
	}
	v.add(row, c)
}

// serverCauses says which of the server's conditions explain another. Their probes must come before its own.
var serverCauses = map[*condition.Condition][]*condition.Condition{
	condition.Ingest:      {condition.Disk},
	condition.Database:    {condition.Disk, condition.Ingest},
	condition.Backup:      {condition.Disk, condition.Ingest, condition.Database, condition.BackupsGone},
	condition.CheckFailed: {condition.Damage},
}

// coveredRows end soon after their causes, and the alerts of those foretell them.
var coveredRows = rows(condition.Database, condition.Backup)

func (v survey) causesOf(row *condition.Condition) (causes []notify.CaseID) {
	for _, cause := range serverCauses[row] {
		for _, c := range v.found.Of(cause) {
			isForecast := cause == condition.Disk && c.stage != Urgent
			if !isForecast {
				causes = append(causes, notify.CaseID{Condition: cause.Name, Key: c.Key})
			}
		}
	}
	return causes
}
