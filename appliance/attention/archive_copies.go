package attention

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/control/policy"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// copyKey names a copy by its resource or its content, so that an ender can look it up.
func copyKey(daemon uuid.UUID, what string) string { return "copy-" + daemon.String() + "-" + what }

const lostKeyPrefix = "content-"

func (v survey) corruptCopies(ctx context.Context, f *archiveFacts) error {
	list, err := v.src.Archive.Copies.Rotten(ctx, v.limit())
	for _, content := range list {
		for _, x := range content.Copies {
			if x.Damaged == 0 {
				continue
			}
			label := content.Name
			files := archive.RottenFiles(x.Report)
			if len(files) > 0 {
				label = copies.FileName(files[0])
			}
			c := Concern{Key: "rot-" + uuid.NewSHA1(x.DaemonID, []byte(x.ResourceID)).String(), ID: x.DaemonID,
				Name: label + " at " + x.Daemon, Detail: x.RotText(), Next: "signalbox copies show " + content.ShortKey(),
				Count: int64(x.Damaged), Since: x.DamagedSince}
			c.reword = labelledAs(x.Daemon)
			v.addEntry(condition.CopyCorrupt, c)
			c.Key, c.Name = copyKey(x.DaemonID, x.ResourceID), content.Name
			c.stage, c.stageGrows = fmt.Sprintf("%010d", x.Damaged), true // a partial repair is no turn for the worse
			c.group, c.sharesCause = x.DaemonID.String(), true
			place := f.daemonByID(x.DaemonID).Name
			c.headline = "the copy of " + content.Name + " at " + place + " has " + human.Count(x.Damaged, "corrupt file")
			c.plural = "{n} copies at " + place + " have corrupt files: {names}"
			v.addCase(condition.CopyCorrupt, c)
		}
	}
	return err
}

// absences finds lost content and missing files. The list sums them up by daemon, because one accident can take thousands.
func (v survey) absences(ctx context.Context, f *archiveFacts) error {
	sums, err := v.src.Archive.Copies.Alerts(ctx)
	if err != nil || len(sums) == 0 {
		return err
	}
	var losses []copies.Loss
	if v.watching || slices.ContainsFunc(sums, func(s copies.AlertSum) bool { return s.Alert == copies.AlertLost }) {
		if losses, err = v.src.Archive.Copies.Losses(ctx); err != nil {
			return err
		}
	}
	for _, s := range sums {
		if s.Repeated {
			continue
		}
		label := inventory.NameOf(s.First)
		if s.Count > 1 {
			label += fmt.Sprintf(" and %d more", s.Count-1)
		}
		label += " at " + s.Daemon
		row, c := absenceAt(f.daemonByID(s.DaemonID), s.Alert, s.Restore)
		c.Name, c.Detail, c.Count, c.Since = label, label, s.Count, s.Since
		if s.Count > 1 {
			c.Next = ""
		} else if s.Eviction != nil {
			c.Detail += ". " + blameEviction(s.Eviction, &c)
		}
		if s.Alert == copies.AlertLost && areEarlierVersions(losses, f.daemonByID(s.DaemonID)) {
			c.Detail += ". Only earlier versions are lost: the source has later ones"
		}
		v.addEntry(row, c)
	}
	if !v.watching {
		return nil
	}
	for _, x := range losses {
		row, c := loss(f.daemon(x.DaemonNo), x)
		if row == condition.CopyIncomplete && x.Gone { // a last copy deserves a message of its own
			if c.follows, err = v.rootOutages(ctx, f.daemon(x.DaemonNo)); err != nil {
				return err
			}
		}
		if x.LaterAt != 0 {
			asEarlierVersion(&c, f.daemon(x.DaemonNo), f.daemon(x.LaterAt))
		}
		if x.Eviction != nil {
			c.explanation = blameEviction(x.Eviction, &c)
		} else if row == condition.CopyIncomplete && c.Next == "" {
			if err := v.adviseCopyingAgain(ctx, f, x, &c); err != nil {
				return err
			}
		}
		v.addCase(row, c)
	}
	return nil
}

// areEarlierVersions reports that all content which is lost at a daemon has a later version at its source.
func areEarlierVersions(losses []copies.Loss, d *daemonFacts) bool {
	return !slices.ContainsFunc(losses, func(x copies.Loss) bool { return x.DaemonNo == d.No && x.Alert == copies.AlertLost && x.LaterAt == 0 })
}

// asEarlierVersion rewords a loss, because a user who still has the folder would take "is lost" for a false alarm.
func asEarlierVersion(c *Concern, d, source *daemonFacts) {
	c.headline = "an earlier version of " + c.headline
	c.plural = "earlier versions of {n} items are lost: their last copies are gone from " + d.Name + " ({names})"
	c.Detail += " " + source.Name + " has a version that was changed since. If that is all you need, end this with `signalbox copies dismiss`."
}

// blameEviction says how to undo an eviction that has taken another client's files. If that is certain, it is the next step.
func blameEviction(e *copies.NearbyEviction, c *Concern) string {
	restore := "signalbox jobs restore " + e.Job.String()
	text := fmt.Sprintf("Job %s has evicted %s on the same machine", e.Job, e.Name)
	if !e.SamePlace {
		text += ", which may have had the same files"
	}
	if !e.InTrash {
		return text + fmt.Sprintf(". The trash of %s was purged, and `signalbox jobs transfer %s %s %s` copies it back.", e.Source,
			human.ShellWord(e.Target), human.ShellWord(e.Name), human.ShellWord(e.Source))
	}
	if e.SamePlace {
		c.Next = restore
	}
	return text + fmt.Sprintf(". It moved the files to the trash of %s, and `%s` puts them back.", e.Source, restore)
}

// adviseCopyingAgain names the policy that misses a copy, if there is one.
func (v survey) adviseCopyingAgain(ctx context.Context, f *archiveFacts, x copies.Loss, c *Concern) error {
	d := f.daemon(x.DaemonNo)
	for _, p := range f.policiesOf(d) {
		shortfalls, err := v.shortfalls(ctx, f, p)
		if err != nil {
			return err
		}
		if s, found := shortfalls[x.Name]; found && s.Verdict != policy.Met && p.Enabled && p.Rule.Source != d.ID {
			c.explanation = "Signalbox did not remove it. Check " + d.Name + ", then let policy " + p.Name + " copy it again."
			c.Next = "signalbox policies retry " + human.ShellWord(p.Name)
		}
	}
	return nil
}

// absenceAt has what an entry and its cases share.
func absenceAt(d *daemonFacts, alert copies.Alert, restore uuid.UUID) (*condition.Condition, Concern) {
	row, title, prefix := condition.Absence(alert == copies.AlertLost, restore != uuid.Nil)
	key := prefix + d.ID.String()
	c := Concern{Key: key, ID: d.ID, Title: title}
	if restore != uuid.Nil {
		c.Next = "signalbox jobs restore " + restore.String()
	}
	c.reword = func(o *notify.Occurrence) { o.Title, o.GroupKey, o.Label = title, key, d.Name }
	return row, c
}

func loss(d *daemonFacts, x copies.Loss) (*condition.Condition, Concern) {
	row, c := absenceAt(d, x.Alert, x.Restore)
	c.group, c.sharesCause = c.Key, true
	c.Key, c.Name, c.Since = copyKey(d.ID, x.Key), x.Name, x.Since
	c.pending, c.causes = x.MayBeMoved, d.storageOutages()
	c.plural = "{n} copies at " + d.Name + " are gone or no longer complete: {names}"
	switch {
	case x.Alert == copies.AlertLost:
		c.Key, c.Detail = lostKeyPrefix+x.Key, "It was deleted, or its disk is not mounted."
		c.headline = x.Name + " is lost: its last copy is gone from " + d.Name
		c.plural = "{n} items are lost: their last copies are gone from " + d.Name + " ({names})"
	case x.Gone:
		c.headline = "the copy of " + x.Name + " is gone from " + d.Name
	default:
		c.headline = "the copy of " + x.Name + " at " + d.Name + " is no longer complete"
	}
	if x.Restore != uuid.Nil {
		c.headline += "; you can restore it from a trash"
		c.plural += "; you can restore them from a trash"
	}
	return row, c
}
