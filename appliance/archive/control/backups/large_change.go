package backups

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/kit/human"
)

// Step is a snapshot that has replaced or removed more than a few files. Only the user knows which steps were damage: ransomware may
// have begun before the pinned snapshot, or after a change of their own.
type Step struct {
	After time.Time `json:"after"` // the snapshot before it
	At    time.Time `json:"at,omitzero"`
	Lost  int64     `json:"lost"`
	Of    int64     `json:"of"`
}

// stepsShown bounds those before the pinned snapshot, and those after the large change.
const stepsShown = 4

// noteLargeChange takes the snapshots from some before the pinned one on.
func (p *Progress) noteLargeChange(rows []Snapshot, pinned int64, limit int) {
	p.Pinned, p.Changes, p.LaterChanges = Snapshot{}, nil, 0
	at := slices.IndexFunc(rows, func(s Snapshot) bool { return s.Number == pinned })
	if at < 0 {
		p.Restores = nil
		return
	}
	for _, restore := range p.Restores {
		if i := slices.IndexFunc(rows, func(s Snapshot) bool { return s.At.Equal(restore.After) }); i > at && i+1 < len(rows) {
			rows[i+1].Lost = max(0, rows[i+1].Lost-restore.Lost)
		}
	}
	p.Pinned = rows[at]
	stepOf := func(i int) Step {
		return Step{After: rows[i-1].At, At: rows[i].At, Lost: rows[i].Lost, Of: rows[i-1].Files}
	}
	first := at + 1
	for first > 1 && rows[first-1].Lost > snapshot.FewFiles {
		first--
	}
	var later []Step
	for i, isHeld := first, false; i < len(rows); i++ {
		isLarge := snapshot.IsLarge(rows[i].Lost, rows[i-1].Files, rows[i].Files == 0, limit)
		switch {
		case rows[i].Lost == 0:
		case !isHeld:
			p.Changes, isHeld = append(p.Changes, stepOf(i)), i > at
		case isLarge:
			p.LaterChanges++
			fallthrough
		case rows[i].Lost > snapshot.FewFiles:
			later = append(later, stepOf(i))
		}
	}
	slices.SortStableFunc(later, func(a, b Step) int { return int(b.Lost - a.Lost) })
	p.Changes = append(p.Changes, later[:min(len(later), stepsShown)]...)
	slices.SortStableFunc(p.Changes, func(a, b Step) int { return a.After.Compare(b.After) })
}

func (j *judge) largeChange() {
	// The next step is harmless whoever has made the change.
	look := "signalbox snapshots diff " + human.ShellWord(j.Source()) + " --since " + Moment(j.Pinned.At)
	switch steps := j.lastPinned().Changes; {
	case j.Newest.Pinned == 0:
	case j.approvedSnapshot(j.all) != 0:
		j.add(Copying, "", "", "the copy is to follow the change that was approved")
	case j.Newest.Files == 0:
		j.add(AtRisk, Held, restoreCommand(j.Source()), "the directory is empty, and only the backup has its %s; if you have emptied it, run `%s`",
			human.Count(j.Pinned.Files, "file"), j.policyCommand("approve"))
	case len(steps) > 1:
		var each []string
		for _, s := range steps {
			each = append(each, fmt.Sprintf("%d of %d after %s", s.Lost, s.Of, Moment(s.After)))
		}
		j.add(AtRisk, Held, look, "many files were replaced or removed in several steps, and an approval covers them all: %s; "+
			"to undo damage, restore as of the TIME of the first step that is not yours; if all are yours, run `%s`", strings.Join(each, ", "),
			j.policyCommand("approve"))
	default:
		j.add(AtRisk, Held, look, "many files were replaced or removed, and that waits for your approval; the copy stays as of %s, "+
			"with %s, and the snapshot of %s has %s; if that was you, run `%s`", Moment(j.Pinned.At), human.Count(j.Pinned.Files, "file"),
			Moment(j.Newest.At), human.Count(j.Newest.Files, "file"), j.policyCommand("approve"))
	}
}

// lastPinned is the same for all destinations that are there: the one that has pinned the latest state.
func (j *judge) lastPinned() *Backup {
	best := j.Backup
	for _, other := range j.all {
		if other.hasSourceOf(j.Backup) && other.Newest.Pinned != 0 && j.isReady(other.To) && (other.Pinned.At.After(best.Pinned.At) || !j.isReady(best.To)) {
			best = other
		}
	}
	return best
}

// LargeChange is what a user needs to undo one.
type LargeChange struct {
	Holder uuid.UUID // the daemon whose snapshots the steps are
	Steps  []Step    // the oldest first; at least one
}

// heldChange is nil unless one waits for approval.
func (j *judge) heldChange() *LargeChange {
	if j.HoldID() == uuid.Nil {
		return nil
	}
	b := j.lastPinned()
	if len(b.Changes) == 0 { // no single snapshot has lost a file, as after a migration
		return &LargeChange{b.To.ID, []Step{{After: b.Pinned.At, At: b.Newest.At, Lost: max(0, b.Pinned.Files-b.Newest.Files), Of: b.Pinned.Files}}}
	}
	return &LargeChange{b.To.ID, b.Changes}
}

// approveRestored accepts the state that a user has restored. Any other, such as one with new damage, still waits for them.
func (p *Progress) approveRestored(tree string) {
	switch {
	case p.RestoredTree == "":
	case p.Newest.Pinned == 0:
		p.RestoredTree = ""
	case tree == p.RestoredTree:
		p.RestoredTree, p.Approved = "", uint64(p.Newest.Number)
	}
}

// undoCommand leaves the time to the user if there are several steps.
func (j *judge) undoCommand() string {
	if j.HoldID() == uuid.Nil || j.Newest.Files == 0 {
		return ""
	}
	best, asOf := j.lastPinned(), "TIME"
	if len(best.Changes) <= 1 {
		asOf = Moment(best.Pinned.At)
	}
	return restoreCommand(j.Source()) + " --as-of " + asOf + " --from " + human.ShellWord(best.Holder()) + " --delete"
}
