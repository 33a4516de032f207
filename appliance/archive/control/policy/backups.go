package policy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/hours"
	"signalbox/store"
)

// ForBackups reads what each policy says about its backups, by number.
func ForBackups(tx store.Reader) (map[int64]*backups.Policy, error) {
	policies, err := selectPolicies(tx)
	if err != nil {
		return nil, err
	}
	allPaused, err := batch.IsQueuePaused(tx)
	if err != nil {
		return nil, err
	}
	all := map[int64]*backups.Policy{}
	for _, p := range policies {
		b, err := batch.ByNo(tx, p.No)
		if err != nil {
			return nil, err
		}
		r := &p.Rule
		all[p.No] = &backups.Policy{No: p.No, ID: p.ID, Name: p.Name, Revision: p.Revision, Enabled: p.Enabled, Paused: allPaused || b.Paused,
			Source: r.Source, Directories: r.Backup, Selection: r.Selection, Ignore: r.Ignore, Every: r.Every, MaxUnchecked: r.MaxUnchecked(),
			IgnoreFromTop: r.IgnoreFromTop, Hours: r.Hours, KeepFree: r.keepFree(), ChangeLimit: r.RefreshLimit}
		if r.Thinning != ThinNew {
			all[p.No].Retention = new(r.retention())
		}
	}
	return all, nil
}

// ofDirectories are the policies of `folders add`.
func (w *world) ofDirectories() []*Policy {
	return slices.DeleteFunc(slices.Clone(w.policies), func(p *Policy) bool { return p.Rule.Backup == nil })
}

// backsUp reports a folder that the policy leaves to its backups.
func (p *Policy) backsUp(key string) bool { return p.Rule.Refresh && isFolderKey(key) }

// evictsFolders is false with a condition on seeding, which no folder meets.
func (r *Rule) evictsFolders() bool {
	return r.GiveUp != nil && r.GiveUp.Seeded == 0 && r.GiveUp.Ratio == 0
}

// backupsOf lists those that are stored for a policy.
func (w *world) backupsOf(p *Policy) []backups.Status {
	return slices.DeleteFunc(slices.Clone(w.backups), func(b backups.Status) bool { return b.Policy.No != p.No })
}

// backupsFrom lists those of all policies that have a folder.
func (w *world) backupsFrom(x *copies.Copy) []backups.Status {
	return slices.DeleteFunc(slices.Clone(w.backups), func(b backups.Status) bool { return !b.Ends().Reads(x) })
}

// backupRows have a row for each backup, or for each of its troubles.
func (pl *planner) backupRows(wanted wantedBackups) (rows []Decision) {
	stored := pl.backupsOf(pl.p)
	for _, pair := range wanted.pairs {
		if i := slices.IndexFunc(stored, func(b backups.Status) bool { return b.Pair == pair }); i >= 0 {
			rows = append(rows, pl.statusRows(&stored[i])...)
			continue
		}
		to := pl.nameOf(pair.Target) + ":" + pair.TargetRoot
		d := pl.backupRow(pl.nameOf(pl.p.Rule.Source)+":"+pair.SourceRoot, to, pair)
		d.Verdict, d.Why = Due, "its folders are to be backed up to "+to
		if pair.Replicates {
			d.Why = "a backup in it is to be copied to " + to + ", with its history"
		}
		rows = append(rows, d)
	}
	for _, root := range slices.Sorted(maps.Keys(wanted.problems)) {
		name := pl.nameOf(pl.p.Rule.Source) + ":" + root
		rows = append(rows, Decision{Name: name, Verdict: Unmet, Why: wanted.problems[root], backup: name + " to further places"})
	}
	return rows
}

func (pl *planner) backupRow(from, to string, pair backups.Pair) Decision {
	d := Decision{Name: from, Qualifier: "to " + to, backup: from + " to " + to}
	if pair.Replicates {
		d.Qualifier += ", of " + cmp.Or(pair.Upstream, "its backup")
		d.backup = from + " " + d.Qualifier
	}
	return d
}

func (pl *planner) statusRows(b *backups.Status) (rows []Decision) {
	d := pl.backupRow(b.Source(), b.Destination(), b.Pair)
	d.Bytes, d.Verdict, d.Why = uint64(b.Newest.Bytes), Waiting, withNext(b.Finding)
	if b.State == backups.Safe {
		d.Verdict, d.Copies, d.At = Met, 2, []string{b.From.Name, b.To.Name}
	}
	for _, t := range b.Troubles {
		if t.Trouble == backups.OneDisk && pl.p.Rule.Copies == 1 { // the rule asks for no more
			if b.Finding == t {
				d.Verdict, d.Copies, d.At = Met, 1, []string{b.From.Name, b.To.Name}
			}
			continue
		}
		row := d
		row.Verdict, row.Why, row.Lost, row.kind = Unmet, withNext(t), t.Forgettable, troubleKinds[t.Trouble]
		if t.Trouble == backups.NoSpace {
			row.targetNo = b.To.No
		}
		if t.Trouble == backups.Held {
			if b.Restore != "" {
				row.Why += "; if the change is not yours, undo it: `" + b.Restore + "`"
			}
			row.Held = &HeldChange{ID: b.HoldID(), Root: b.SourceRoot, Target: b.Holder(), Since: b.PinnedSince, later: b.LaterChanges,
				LargeChange: b.Held}
		}
		rows = append(rows, row)
	}
	if len(rows) == 0 {
		return []Decision{d}
	}
	return rows
}

var troubleKinds = map[backups.Trouble]TroubleKind{backups.Held: refreshHeld, backups.NoSpace: noSpace, backups.Failed: jobFailed,
	backups.Changed: backupChanged}

func withNext(f backups.Finding) string {
	if f.Next == "" {
		return f.Reason
	}
	return f.Reason + "; next: `" + f.Next + "`"
}

// HeldChange is a large change that waits for approval.
type HeldChange struct {
	ID     uuid.UUID // for Service.Approve
	Root   string    // of the source
	Target string
	Since  time.Time
	*backups.LargeChange

	later int // further large changes since
}

// laterSubjects give the first few changes that follow a held one an alert each, since the user may have taken that for their own.
func (d *Decision) laterSubjects() (names []string) {
	const most = 5
	for i := 0; d.Held != nil && i < min(d.Held.later, most); i++ {
		names = append(names, fmt.Sprintf("%s (large change %d)", d.Name, i+2))
	}
	return names
}

// Approve lets the copies follow these changes. Conflict: one of them does not wait, or no longer.
func (s *Service) Approve(ctx context.Context, ref string, ids []uuid.UUID) error {
	if len(ids) == 0 {
		return fault.Field("previews", "must name at least one change that waits for approval")
	}
	return s.change(ctx, ref, func(tx *store.Tx, _ *world, p *Policy) error {
		unknown, err := s.o.Backups.Approve(tx, p.No, ids)
		if err == nil && len(unknown) > 0 {
			return fault.New(fault.Conflict, "no change with the id %s waits for approval; review the policy once more", unknown[0])
		}
		return err
	})
}

// runBackups has the backups of an enabled policy run now, as far as its hours and a pause allow, and waits a while for them.
func (s *Service) runBackups(ctx context.Context, w *world, p *Policy) error {
	if err := s.keepBackups(ctx, w, p, w.planner(p).wantedBackups().pairs); err != nil {
		return err
	}
	open, _ := hours.Parse(p.Rule.Hours) // checked when the policy was stored
	return s.o.Backups.Check(ctx, func(b *backups.Backup) bool { return b.Policy.No == p.No && !b.Policy.Paused && open.Open(w.now) })
}

// keepBackups writes only if the policy has others.
func (s *Service) keepBackups(ctx context.Context, w *world, p *Policy, pairs []backups.Pair) error {
	stored := w.backupsOf(p)
	if len(stored) == len(pairs) && !slices.ContainsFunc(stored, func(b backups.Status) bool { return !slices.Contains(pairs, b.Pair) }) {
		return nil
	}
	return s.write(ctx, p, func(tx *store.Tx, _ *Policy) error { return s.o.Backups.Keep(tx, p.No, pairs) })
}

// awaitBackups keeps a folder at its source until every backup of the policy has it, and shows it in its plain copy.
func (pl *planner) awaitBackups(c *copies.Content, source *copies.Copy) (_ outcome, waits bool) {
	own := 0
	for _, b := range pl.backupsFrom(source) {
		switch x := c.At(b.To.No); {
		case b.Newest.Pinned != 0:
			return waitf("the source stays while a large change to %s waits for approval", b.Source()), true
		case b.Policy.No != pl.p.No:
		case b.Newest.Number == 0 || x == nil || !x.Sound() || x.Summary.GetContentRootId() != b.TargetRoot:
			return waitf("it waits for its backup at %s%s", b.To.Name, pl.lack(c, b.To)), true
		case !x.Online:
			return waitf("the source stays while %s", x.Unreachable()), true
		default:
			own++
		}
	}
	return waitf("it is evicted once it has its backups"), pl.p.backsUp(c.Key) && own < pl.p.Rule.Copies
}
