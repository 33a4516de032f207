package copies

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
)

// deletedFolder is one that a policy keeps, and that its owner has deleted.
type deletedFolder struct{ noticedAt time.Time }

// planDirectory restores each folder below a path that existed at the time, and says what it leaves out.
func (s *Service) planDirectory(ctx context.Context, c *catalog, r *Restoration, found *Found, fit []*Keeper, w RestoreWish) error {
	if err := c.checkListed(r, fit, w); err != nil {
		return err
	}
	if w.From == uuid.Nil {
		fit = c.withoutPlanted(r, fit)
	}
	var homes []Location
	byHome := map[Location][]*Keeper{}
	for _, k := range fit {
		home := cmp.Or(k.home, k.location())
		if byHome[home] == nil {
			homes = append(homes, home)
		}
		byHome[home] = append(byHome[home], k)
	}
	slices.SortFunc(homes, func(a, b Location) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), cmp.Compare(a.DaemonNo, b.DaemonNo))
	})
	var deleted []string
	for _, home := range homes {
		copies, renamedAt := byHome[home], missedRename(home, byHome[home], fit)
		isBefore := !w.At.IsZero() && w.At.Before(renamedAt)
		switch {
		case isBefore && !slices.ContainsFunc(copies, (*Keeper).isReachable): // the renamed copy brings it, under this name
		case c.wasGone(home, copies, w.At), !renamedAt.IsZero() && !isBefore && c.byPlace[copies[0].placeOf(home)] == nil:
			deleted = append(deleted, c.label(home))
		default:
			if err := s.addFolder(ctx, c, r, copies, w); err != nil {
				return err
			}
		}
	}
	if len(deleted) > 0 {
		text := fmt.Sprintf("left out, because deleted or evicted at the source: %s; to bring one back, name it, as in `signalbox versions restore %s`",
			NamesOf(deleted), human.ShellWord(deleted[0]))
		if len(r.Folders) == 0 {
			return fault.New(fault.NotFound, "all is %s", text).At("path")
		}
		r.Warnings = append(r.Warnings, text)
	}
	if err := s.chooseOriginals(ctx, c, r, w.At); err != nil {
		return err
	}
	r.Warnings = slices.Concat(r.Warnings, c.withoutCopy(found), strayWarnings(found, r), c.pastWarnings(r, w.At),
		c.heldWarning(r, w.At), c.missingWarning(r, w.At))
	if err := c.checkApart(r); err != nil {
		return err
	}
	c.addRoots(r, fit, w)
	if err := s.addLinks(ctx, c, r, w); err != nil || !w.Delete {
		return err
	}
	return s.addOthers(ctx, c, r, fit, w)
}

// checkListed refuses a restore that could miss folders. Like an offline daemon, a disk in its drawer does not hold up another copy.
func (c *catalog) checkListed(r *Restoration, fit []*Keeper, w RestoreWish) error {
	isListed := func(m *Machine) bool { return !c.silent[m.No] && m.Unhashed.Others == 0 }
	ready := slices.IndexFunc(fit, func(k *Keeper) bool { return k.isReachable() && isListed(k.Daemon) })
	for _, m := range c.machines {
		holds := slices.ContainsFunc(fit, func(k *Keeper) bool { return k.Daemon == m })
		const notListed = "daemon %s has not listed all its folders yet; try again later"
		isNeeded := !holds || ready < 0
		switch {
		case !m.Online, isListed(m), !holds && !(w.Delete && m == r.To), m.Away.Disk && !isNeeded:
		case m.Away.Disk:
			return fault.New(fault.Unavailable, notListed, m.Name)
		case isNeeded:
			return fault.Wrap(fault.Unavailable, errStillListing, notListed, m.Name)
		default:
			return fault.Wrap(fault.Unavailable, errStillListing, notListed+", or restore from %s", m.Name, fit[ready].Daemon.Name)
		}
	}
	return nil
}

// missedRename is when a copy at another daemon followed a rename that all copies of a folder have missed; zero if none has.
func missedRename(home Location, copies, all []*Keeper) (at time.Time) {
	for _, renamed := range all {
		for _, former := range renamed.recorded.GetFormerNames() {
			was := Location{renamed.home.DaemonNo, path.Join(path.Dir(renamed.home.Path), former.GetName())}
			hasThatNameToo := slices.ContainsFunc(copies, func(k *Keeper) bool { return k.Daemon == renamed.Daemon })
			if was == home && !hasThatNameToo && renamed.isReachable() {
				at = latestOf(at, former.GetUntil().AsTime())
			}
		}
	}
	return at
}

func (c *catalog) wasDeleted(home place, at time.Time) bool {
	d, ok := c.deleted[home]
	return ok && c.byPlace[home] == nil && (at.IsZero() || !at.Before(d.noticedAt))
}

// withoutCopy tells of the lost folders in the restored directories whose copy is gone too, or is that of another folder.
func (c *catalog) withoutCopy(found *Found) []string {
	dirs, homes := map[Location]bool{}, map[Location]bool{}
	for _, k := range found.Keepers {
		homes[k.home] = true
		dirs[Location{k.home.DaemonNo, path.Dir(k.home.Path)}] = true
	}
	var lost []string
	for _, claims := range c.claims.To {
		for _, claim := range claims {
			at := claim.Source
			accounted := func(p place) bool { return c.byPlace[p] != nil || c.wasDeleted(p, time.Time{}) }
			if dirs[Location{at.DaemonNo, path.Dir(at.Path)}] && !homes[at] && !accounted(at.place()) && !accounted(at.linkPlace()) {
				lost, homes[at] = append(lost, c.label(at)), true
			}
		}
	}
	if len(lost) == 0 {
		return nil
	}
	return []string{"left out, because no copy of its own is listed: " + NamesOf(lost)}
}

// strayWarnings say what is not known of folders whose origin the server has no record of.
func strayWarnings(found *Found, r *Restoration) (list []string) {
	taken := map[Location]bool{}
	var unknown []string
	for _, f := range r.Folders {
		if f.From.isStray() {
			taken[f.From.location()], unknown = true, append(unknown, f.From.FullPath())
		}
	}
	if len(unknown) > 0 {
		list = append(list, fmt.Sprintf("there is no record of where %s came from; such files and folders come back even if you had deleted or evicted them, "+
			"and those that share a root at the copy go into one root", NamesOf(unknown)))
	}
	var others []string
	var first *Keeper
	for _, k := range found.strays {
		if k.isContent() && k.Daemon != r.To && !taken[k.location()] {
			others, first = append(others, k.FullPath()), cmp.Or(first, k)
			taken[k.location()] = true
		}
	}
	if first != nil {
		list = append(list, fmt.Sprintf("left out, because of unknown origin: %s; `signalbox versions restore %s --to %s` includes them",
			NamesOf(others), human.ShellWord(first.Daemon.Name+":"+first.Summary.GetContentRootId()), human.ShellWord(r.To.Name)))
	}
	return list
}

// checkApart refuses a restore that has no root for a folder, or would mix the folders of two roots.
func (c *catalog) checkApart(r *Restoration) error {
	type destination struct {
		root   string
		ofCopy bool
	}
	from := map[destination]string{}
	for _, f := range r.Folders {
		at := cmp.Or(f.From.home, f.From.location())
		at.Path, _ = at.Dir()
		own, to := c.label(at), destination{f.Root, f.From.isCopy()}
		if f.Root == "" {
			var ids []string
			for _, e := range c.roots[r.To.No] {
				ids = append(ids, e.GetRootId())
			}
			return fault.Field("root", "is required for %s, because daemon %s has no root of that ID; it has: %s", own, r.To.Name, strings.Join(ids, ", "))
		}
		if other := cmp.Or(from[to], own); other != own {
			return fault.Field("path", "has two roots that would both go into root %s of %s; give that daemon roots with their IDs, or restore "+
				"one at a time: %s", f.Root, r.To.Name, either([]string{other, own}))
		}
		from[to] = own
	}
	return nil
}
