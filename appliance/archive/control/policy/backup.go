package policy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// ownFiles is the pattern that leaves archive.DaemonsDir out.
func ownFiles(d *backups.Directories) string { return d.From.RootID() + "/" + archive.DaemonsDir }

// chosen is the selection without what no user has asked for, and which therefore need not match anything.
func (r *Rule) chosen() batch.Selection {
	s := r.Selection
	if r.Backup != nil {
		s.Exclude = slices.DeleteFunc(slices.Clone(s.Exclude), func(pattern string) bool { return pattern == ownFiles(r.Backup) })
	}
	return s
}

// inheritBackup refuses a change after which a policy of `folders add` would no longer write the backup that has its history.
func (r *Rule) inheritBackup(old *Rule) error {
	if r.Backup != nil || old.Backup == nil {
		return nil
	}
	// Patterns that a user wrote for each folder must not begin to leave out more.
	isOwn := func(pattern string) bool { return !slices.Contains(folder.LitterPatterns(), pattern) }
	r.IgnoreFromTop = old.IgnoreFromTop || !slices.ContainsFunc(old.Ignore, isOwn)
	const fixed = "cannot be changed in a backup that `folders add` has made; "
	switch r.Backup = old.Backup; {
	case r.Source != old.Source:
		return fault.Field("source", fixed+"add the other directory with that command")
	case !slices.Equal(r.On, old.On):
		return fault.Field("on", fixed+"add another destination with that command")
	case len(r.To) > 0:
		return fault.Field("to", fixed+"add another destination with that command")
	case r.Copies != old.Copies:
		return fault.Field("copies", fixed+"add another destination with that command")
	case r.GiveUp != nil:
		return fault.Field("give_up", fixed+"evict with a policy of its own")
	case !r.Refresh:
		return fault.Field("refresh", fixed+"to stop it, disable the policy")
	}
	return nil
}

// servesBackup reports a daemon that was allowed for a backup alone, so that no other policy may pick it unasked.
func (w *world) servesBackup(daemon uuid.UUID) bool {
	return slices.ContainsFunc(w.policies, func(p *Policy) bool {
		return p.Rule.Backup != nil && (p.Rule.Source == daemon || p.Rule.names(daemon))
	})
}

// IfStopped says how a daemon of `folders add` starts again; "" for any other.
func IfStopped(policies []*Policy, daemon uuid.UUID) string {
	for _, p := range policies {
		if b := p.Rule.Backup; b != nil && p.Rule.Source == daemon {
			return b.From.IfStopped(false)
		} else if b != nil && p.Rule.names(daemon) {
			return b.To.IfStopped(true)
		}
	}
	return ""
}

// CheckBackup refuses a backup that would copy a destination, or the working files of another backup. Conflict names the other directory.
func (s *Service) CheckBackup(ctx context.Context, b backups.Directories) error {
	policies, err := s.All(ctx)
	if err != nil {
		return err
	}
	return checkBackup(policies, b)
}

func checkBackup(policies []*Policy, b backups.Directories) error {
	var others []backups.Directories
	for _, p := range policies {
		if p.Rule.Backup != nil {
			others = append(others, *p.Rule.Backup)
		}
	}
	return b.CheckBeside(others)
}

// BackupDisks says whether the two ends of a backup share a disk; reported is false until their daemons have described them. What is
// known of another directory on the source's disk holds for this one too. If the disks differ, that is set in b.
func (s *Service) BackupDisks(ctx context.Context, b *backups.Directories, source uuid.UUID, target Place) (same copies.Sharing, reported bool, err error) {
	from := copies.DaemonRoot{Daemon: source, Root: b.From.RootID()}
	err = s.o.Store.View(ctx, func(tx store.Reader) (err error) {
		same, reported, err = copies.SameDisk(tx, from, copies.DaemonRoot{Daemon: target.Daemon, Root: target.Root})
		if err != nil || !reported || same != copies.Unknown {
			b.SeparateDisks = same == copies.No
			return err
		}
		policies, err := selectPolicies(tx)
		for _, p := range policies {
			other := p.Rule.Backup
			if err != nil || other == nil || !other.SeparateDisks || p.Rule.On[0].Daemon != target.Daemon {
				continue
			}
			var sources copies.Sharing
			sources, _, err = copies.SameDisk(tx, from, copies.DaemonRoot{Daemon: p.Rule.Source, Root: other.From.RootID()})
			b.SeparateDisks = b.SeparateDisks || sources == copies.Yes
		}
		if b.SeparateDisks {
			same = copies.No
		}
		return err
	})
	return same, reported, err
}

// NewBackup is what applies only to a backup that does not exist yet.
type NewBackup struct {
	Ignore []string
	// Recovering creates it as Interrupt leaves one.
	Recovering bool
}

// SaveBackup creates and enables the policy of a backup. One that exists keeps its settings, and follows daemons that were replaced.
// A new one leaves out some patterns, and what the directory's other backups do. It lets its destination be away for as long as the
// others there do, and keeps as much free there.
func (s *Service) SaveBackup(ctx context.Context, b backups.Directories, source uuid.UUID, target Place, n NewBackup, by string) (id uuid.UUID, err error) {
	on := []Place{target}
	err = s.update(ctx, func(tx *store.Tx, w *world) (err error) {
		if err := s.followMoves(ctx, tx, w, b, source, target.Daemon); err != nil {
			return err
		}
		if err := checkBackup(w.policies, b); err != nil {
			return err
		}
		p := w.backup(b)
		r := Rule{Selection: batch.Selection{All: true, Exclude: []string{ownFiles(&b)}}, Copies: 2, Refresh: true, MaxAway: w.maxAway(b.To),
			KeepFree: w.largestReserve(b.To), Ignore: folder.LitterPatterns(), IgnoreFromTop: true}
		if i := slices.IndexFunc(w.policies, func(p *Policy) bool { return p.Rule.Backup != nil && p.Rule.Backup.From == b.From }); i >= 0 {
			other := w.policies[i].Rule
			r.Selection, r.Ignore, r.IgnoreFromTop = other.Selection, other.Ignore, other.IgnoreFromTop
		}
		r.Ignore = append([]string{}, slices.Concat(r.Ignore, n.Ignore)...) // nil would stand for the default
		enabled := p == nil && !n.Recovering || p != nil && p.Enabled
		if p == nil {
			if p, err = w.newPolicy(tx, w.freeName(b.From.DaemonName()), by); err != nil {
				return err
			}
			if n.Recovering {
				p.InterruptedAt = tx.Now()
			}
		} else if r = p.Rule; r.Source == source && slices.Equal(r.On, on) && (r.Backup.SeparateDisks || !b.SeparateDisks) {
			id = p.ID
			return nil
		}
		id = p.ID
		r.Source, r.On, r.Backup = source, on, &b
		if err := s.setRule(tx, w, p, r); err != nil {
			return err
		}
		if enabled {
			if err := enable(tx, p, by); err != nil {
				return err
			}
		}
		return s.saveBackup(ctx, tx, p)
	})
	return id, err
}

func (s *Service) saveBackup(ctx context.Context, tx *store.Tx, p *Policy) error {
	tx.Hint(s.endRest)
	if err := save(ctx, tx, p); err != nil {
		return err
	}
	on := p.Rule.On[0]
	return s.o.Backups.Keep(tx, p.No, []backups.Pair{{SourceRoot: p.Rule.Backup.From.RootID(), Target: on.Daemon, TargetRoot: on.Root}})
}

// followMoves gives all backups of two daemons the paths at which those have their directories now.
func (s *Service) followMoves(ctx context.Context, tx *store.Tx, w *world, now backups.Directories, source, target uuid.UUID) error {
	for _, p := range w.ofDirectories() {
		r, was := &p.Rule, *p.Rule.Backup
		if r.Source == source {
			r.Backup.From = now.From
		}
		if r.On[0].Daemon == target {
			r.Backup.To = now.To
		}
		if *r.Backup == was {
			continue
		}
		for _, patterns := range [][]string{r.Selection.Paths, r.Selection.Exclude} {
			for i, pattern := range patterns {
				if first, _, _ := strings.Cut(pattern, "/"); first == was.From.RootID() {
					patterns[i] = r.Backup.From.RootID() + pattern[len(first):]
				}
			}
		}
		p.Revision++
		if err := s.saveBackup(ctx, tx, p); err != nil {
			return err
		}
	}
	return nil
}

// largestReserve is the KeepFree of the backup to a destination that leaves most free there; 0 if there are none.
func (w *world) largestReserve(to archive.Directory) uint64 {
	others := w.backupsTo(to)
	if len(others) == 0 {
		return 0
	}
	return slices.MaxFunc(others, func(a, b *Policy) int { return cmp.Compare(a.Rule.keepFree(), b.Rule.keepFree()) }).Rule.KeepFree
}

// backup is the policy between the same two directories; nil if there is none.
func (w *world) backup(b backups.Directories) *Policy {
	for _, p := range w.policies {
		if other := p.Rule.Backup; other != nil && other.From == b.From && other.To == b.To {
			return p
		}
	}
	return nil
}

func (w *world) freeName(stem string) string {
	name := stem
	for n := 2; slices.ContainsFunc(w.policies, func(p *Policy) bool { return p.Name == name }); n++ {
		name = fmt.Sprintf("%s-%d", stem, n)
	}
	return name
}
