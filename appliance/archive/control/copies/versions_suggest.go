package copies

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/typo"
)

// maxSuggested is how many paths an error offers.
const maxSuggested = 5

// either offers some paths, each as one word of a command.
func either(paths []string) string {
	paths = slices.Compact(slices.Sorted(slices.Values(paths)))
	var words []string
	for _, p := range paths[:min(len(paths), maxSuggested)] {
		words = append(words, human.ShellWord(p))
	}
	return strings.Join(words, " or ")
}

func ambiguous(paths ...string) error {
	return fault.Field("path", "is ambiguous; use %s", either(paths))
}

// ownersPath is the path of a keeper at its original's place, if that is known.
func (c *catalog) ownersPath(k *Keeper) string {
	return path.Join(c.label(cmp.Or(k.home, k.location())), folder.Below(k.Path))
}

// ownersPaths names the folders, or for a directory their roots.
func (c *catalog) ownersPaths(keepers []*Keeper, directory bool) (list []string) {
	for _, k := range keepers {
		if at := cmp.Or(k.home, k.location()); directory {
			at.Path, _ = at.Dir()
			list = append(list, c.label(at))
		} else {
			list = append(list, c.ownersPath(k))
		}
	}
	return list
}

// checkOneFolder refuses a path that fits the copies of several folders.
func (c *catalog) checkOneFolder(keepers []*Keeper) error {
	var paths []string
	several := false
	for _, k := range keepers {
		if k.isCopy() {
			paths = append(paths, c.ownersPath(k))
			several = several || !c.related(k, keepers[0]) // copies come first
		}
	}
	if several {
		return ambiguous(paths...)
	}
	return nil
}

// related reports two copies of one folder. Their homes differ if a link of their chain is gone, or the folder has a new machine.
func (c *catalog) related(a, b *Keeper) bool {
	if a.home == b.home || a.home.Path == "" || b.home.Path == "" {
		return true
	}
	return slices.ContainsFunc(c.machines, func(m *Machine) bool {
		at := c.claims.Original(a.location(), m.No)
		return at.Path != "" && at == c.claims.Original(b.location(), m.No)
	})
}

// checkNoRootMeant refuses a name that is both that of a folder and that of a root with other folders.
func (c *catalog) checkNoRootMeant(inside, below []*Keeper, meanings []meaning) error {
	i := slices.IndexFunc(inside, (*Keeper).isCopy)
	for _, k := range below {
		if root, _ := k.home.Dir(); i >= 0 && k.home.Path != "" && root == meanings[0].Path {
			return ambiguous(c.ownersPath(inside[i]), c.label(Location{k.home.DaemonNo, root}))
		}
	}
	return nil
}

// resembles reports a name that may have been meant by a typed one.
func resembles(typed, name string) bool {
	typed, name = strings.ToLower(typed), strings.ToLower(name)
	limit := min(len(typed)/3, 2) + 1
	return typo.Distance(typed, name, limit) < limit || len(typed) >= 3 && strings.HasPrefix(name, typed)
}

// unknown is the error for a path that fits no folder.
func (c *catalog) unknown(typed string) error {
	names := strings.FieldsFunc(typed, func(r rune) bool { return r == '/' || r == ':' })
	var roots []string
	similar := make([][]string, len(names)) // by the name that resembles a folder's
	for _, k := range c.keepers {
		if k.original || !k.isContent() {
			continue
		}
		at := cmp.Or(k.home, k.location())
		root, _ := at.Dir()
		roots = append(roots, c.label(Location{at.DaemonNo, root}))
		if i := slices.IndexFunc(names, func(name string) bool { return resembles(name, k.Path) }); i >= 0 {
			similar[i] = append(similar[i], path.Join(c.label(at), path.Join(names[i+1:]...)))
		}
	}
	advice := ""
	switch first := slices.IndexFunc(similar, func(paths []string) bool { return len(paths) > 0 }); {
	case first >= 0:
		advice = "; did you mean " + either(similar[first]) + "?"
	case len(roots) > 0:
		advice = "; give its full path, or begin with " + either(roots)
	}
	for _, doubt := range c.doubts() {
		advice += " (" + doubt + ")"
	}
	return fault.New(fault.NotFound, "%q is in no known folder%s", archive.Clip(typed, 200), archive.Clip(advice, 2000)).At("path")
}

// doubts say which daemons may have folders that the catalog lacks.
func (c *catalog) doubts() (list []string) {
	for _, m := range c.machines {
		switch {
		case slices.Contains(c.former, m):
		case c.silent[m.No]:
			list = append(list, "daemon "+m.Name+" could not list its folders")
		case !m.Online && m.ListedAt.IsZero():
			list = append(list, "daemon "+m.Name+" is offline, and has never listed its folders")
		case m.Unhashed.Others > 0:
			list = append(list, "daemon "+m.Name+" is still reading "+human.Count(m.Unhashed.Others, "more folder"))
		}
	}
	return list
}

// CheckExists refuses a path in a folder of which no keeper has a file or a version. One that cannot be asked may have it.
func (s *Service) CheckExists(ctx context.Context, keepers []*Keeper) error {
	for _, k := range keepers {
		if folder.Below(k.Path) == "" {
			return nil
		}
		if last, err := s.lastSeen(ctx, k); err != nil || !last.IsZero() {
			return nil
		}
	}
	return s.noSuchFile(ctx, keepers[0], "")
}

// noSuchFile suggests from the tree that lastSeen has fetched.
func (s *Service) noSuchFile(ctx context.Context, k *Keeper, note string) error {
	var similar []string
	if tree, err := s.o.Inventory.Tree(ctx, k.Daemon.ID, k.ResourceID()); err == nil {
		// The error is complete without suggestions.
		_ = s.o.Inventory.EachFile(ctx, tree, func(e *pb.FileEntry) error {
			name, typed := path.Base(e.GetPath()), path.Base(k.Path)
			nearby := path.Dir(e.GetPath()) == path.Dir(k.Path) && resembles(typed, name)
			if len(similar) < maxSuggested && (nearby || inventory.IsFile(e) && strings.EqualFold(typed, name)) {
				similar = append(similar, e.GetPath())
			}
			return nil
		})
	}
	if len(similar) > 0 {
		note += "; did you mean " + either(similar) + "?"
	}
	return fault.New(fault.NotFound, "the copy at %s has no %q, and no version of it%s", k.Daemon.Name, archive.Clip(k.Path, 200), note).At("path")
}
