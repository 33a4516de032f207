package copies

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"golang.org/x/text/unicode/norm"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/files/pathrule"
)

// Found is what a typed path means.
type Found struct {
	// Keepers are the folders that the path lies in or, if Directory is set, that lie below it. The best to restore from is first.
	Keepers   []*Keeper
	Directory bool

	strays []*Keeper // of unknown origin, which the path may mean too
	named  bool      // the path says which machine it is on
}

// isSettled reports a folder that no daemon's record could give another meaning.
func (f *Found) isSettled() bool {
	mayBeCopy := func(k *Keeper) bool { return k.isStray() && k.isContent() }
	return f.hasCopy() && !f.Directory && !slices.ContainsFunc(f.Keepers, mayBeCopy)
}

// hasCopy reports a folder that is known to be a copy.
func (f *Found) hasCopy() bool { return slices.ContainsFunc(f.Keepers, (*Keeper).isCopy) }

// form is how much of a folder's place a typed path has.
type form int

const (
	withRoot form = iota
	withoutRoot
	nameOnly
	endOnly // the end of an absolute path, for a root whose own path is not known
)

// meaning is one way to understand a typed path. DaemonNo 0 stands for any daemon.
type meaning struct {
	Location
	form   form
	former bool // the folder had that name earlier
}

// Find resolves a path for a list of its versions. daemon may be uuid.Nil. NotFound: no folder fits. Invalid: several do.
func (s *Service) Find(ctx context.Context, typed string, daemon uuid.UUID) (*Found, error) {
	c, found, err := s.search(ctx, typed, uuid.Nil, time.Time{})
	if err != nil {
		return nil, err
	}
	found.Keepers = slices.DeleteFunc(found.Keepers, func(k *Keeper) bool { return daemon != uuid.Nil && k.Daemon.ID != daemon })
	if len(found.Keepers) == 0 {
		return nil, c.unknown(typed)
	}
	for _, k := range found.Keepers {
		if home := k.placeOf(k.home); k.isCopy() && c.wasDeleted(home, time.Time{}) {
			k.deletedAt = c.deleted[home].noticedAt
		}
	}
	if found.Directory {
		return found, nil
	}
	return found, c.checkOneFolder(found.Keepers)
}

// search asks the daemons first if their last listings may not do: a new server has none, and a directory must be whole.
func (s *Service) search(ctx context.Context, typed string, to uuid.UUID, at time.Time) (c *catalog, found *Found, err error) {
	if c, err = s.catalog(ctx, nil); err != nil {
		return nil, nil, err
	}
	if found, err = c.find(typed, to); err != nil || found.isSettled() {
		return c, found, err
	}
	silent := s.relist(ctx, c.machines, !found.hasCopy())
	origins, err := s.askOrigins(ctx, c.machines, silent, at)
	if err != nil {
		return nil, nil, err
	}
	if c, err = s.catalog(ctx, origins); err != nil {
		return nil, nil, err
	}
	c.silent = silent
	found, err = c.find(typed, to)
	return c, found, err
}

// find takes DAEMON:PATH, MACHINE:PATH, an absolute path, or one that begins with a root or a folder. to is the daemon to restore to, if that is given.
func (c *catalog) find(typed string, to uuid.UUID) (*Found, error) {
	if name, rest, ok := strings.Cut(typed, ":"); ok {
		if i := slices.IndexFunc(c.machines, func(m *Machine) bool { return m.Name == name }); i >= 0 {
			if found, err := c.lookUp(c.machines[i].No, rest, to); err != nil || len(found.Keepers) > 0 {
				return found, err
			}
		}
		if found, err := c.lookUpOn(name, rest, to); err != nil || found != nil {
			return found, err
		}
	}
	return c.lookUp(0, typed, to)
}

// lookUpOn looks in the directories of a machine, each of which has its own daemon. It returns nil if none has the path.
func (c *catalog) lookUpOn(machine, typed string, to uuid.UUID) (found *Found, err error) {
	var meant []string
	daemons := 0
	for _, m := range c.machines {
		if !strings.HasPrefix(m.Name, machine+".") || isAbsolute(typed) && len(c.placesOfAbsolute(m.No, cleanPath(typed))) == 0 {
			continue
		}
		there, err := c.lookUp(m.No, typed, to)
		if err != nil {
			return nil, err
		}
		if len(there.Keepers) > 0 {
			found, meant = there, append(meant, c.ownersPaths(there.Keepers, there.Directory)...)
			daemons++
		}
	}
	if daemons > 1 && len(slices.Compact(slices.Sorted(slices.Values(meant)))) > 1 {
		return nil, ambiguous(meant...)
	}
	return found, nil
}

func isAbsolute(typed string) bool {
	return strings.HasPrefix(typed, "/") || typed == "~" || strings.HasPrefix(typed, "~/")
}

// cleanPath spells a typed path as trees do, without slashes at its ends.
func cleanPath(typed string) string {
	clean := strings.Trim(path.Clean("/"+typed), "/")
	if clean != "" && pathrule.CheckSpelled("folder/"+clean) != nil {
		return pathrule.Spell(clean)
	}
	return clean
}

func (c *catalog) lookUp(daemonNo int64, typed string, to uuid.UUID) (*Found, error) {
	clean := cleanPath(typed)
	if clean == "" && daemonNo == 0 && typed != "/" { // such as an empty variable, which must not mean everything
		return &Found{}, nil
	}
	absolute := clean != "" && isAbsolute(typed)
	var places []Location
	if absolute {
		places = c.placesOfAbsolute(daemonNo, clean)
	}
	found := &Found{named: daemonNo != 0 || len(places) > 0}
	tries := [][]meaning{meaningsAt(places)}
	if len(places) == 0 {
		places = c.placesOfRelative(daemonNo, clean)
		tries = relativeMeanings(Location{daemonNo, clean}, absolute)
	}
	for _, meanings := range slices.Concat(tries, asFormer(tries)) {
		if found.hasCopy() || len(found.Keepers) > 0 && (found.Directory || len(meanings) > 0 && meanings[0].form == endOnly) {
			break
		}
		if err := c.add(found, meanings); err != nil {
			return nil, err
		}
	}
	c.addStrays(found, places, to)
	slices.SortStableFunc(found.Keepers, func(a, b *Keeper) int { return a.rank - b.rank })
	return found, nil
}

func meaningsAt(places []Location) (list []meaning) {
	for _, at := range places {
		list = append(list, meaning{Location: at})
	}
	return list
}

// relativeMeanings come in groups of equal weight, the most exact first.
func relativeMeanings(at Location, absolute bool) [][]meaning {
	rooted, rootless := meaning{Location: at}, meaning{Location: at, form: withoutRoot}
	tries := [][]meaning{{rooted, rootless}}
	if at.DaemonNo != 0 { // as in suggestions, which must have one meaning
		tries = [][]meaning{{rooted}, {rootless}}
	}
	tries = append(tries, []meaning{{Location: at, form: nameOnly}})
	for more := absolute; more; {
		if _, at.Path, more = strings.Cut(at.Path, "/"); more {
			tries = append(tries, []meaning{{Location: at, form: endOnly}})
		}
	}
	return tries
}

func asFormer(tries [][]meaning) (list [][]meaning) {
	for _, meanings := range tries {
		meanings = slices.Clone(meanings)
		for i := range meanings {
			meanings[i].former = true
		}
		list = append(list, meanings)
	}
	return list
}

// cutPrefix returns what follows a directory in a path. Names are equal in any Unicode form, since macOS has its own.
func cutPrefix(name, dir string) (rest string, ok bool) {
	if dir == "" {
		return name, true
	}
	n := strings.Count(dir, "/") + 1
	parts := strings.Split(name, "/")
	if len(parts) < n || norm.NFC.String(strings.Join(parts[:n], "/")) != norm.NFC.String(dir) {
		return "", false
	}
	return strings.Join(parts[n:], "/"), true
}

// placesOfAbsolute finds the roots that a path lies in, and those that lie below it.
func (c *catalog) placesOfAbsolute(daemonNo int64, clean string) (places []Location) {
	for _, m := range c.machines {
		for _, root := range c.roots[m.No] {
			top := strings.Trim(root.GetPath(), "/")
			if top == "" || daemonNo != 0 && daemonNo != m.No {
				continue
			}
			if first, _, _ := strings.Cut(clean, "/"); first == "~" { // no shell has expanded it
				top = fromHome(top)
			}
			if rest, ok := cutPrefix(clean, top); ok {
				places = append(places, Location{m.No, path.Join(root.GetRootId(), rest)})
			} else if _, ok := cutPrefix(top, clean); ok {
				places = append(places, Location{m.No, root.GetRootId()})
			}
		}
	}
	return places
}

// fromHome writes a path in one of the usual home directories with a tilde.
func fromHome(name string) string {
	parts := strings.Split(name, "/")
	switch {
	case parts[0] == "root":
		return path.Join("~", path.Join(parts[1:]...))
	case len(parts) > 1 && (parts[0] == "home" || parts[0] == "Users"):
		return path.Join("~", path.Join(parts[2:]...))
	}
	return name
}

// placesOfRelative finds the roots whose ID begins a path. The empty path is a whole daemon.
func (c *catalog) placesOfRelative(daemonNo int64, clean string) (places []Location) {
	id, _, _ := strings.Cut(clean, "/")
	for _, m := range c.machines {
		if m.No == daemonNo && clean == "" || (daemonNo == 0 || daemonNo == m.No) && c.root(m.No, id) != nil {
			places = append(places, Location{m.No, clean})
		}
	}
	return places
}

// add enters the folders that fit any of the meanings.
func (c *catalog) add(found *Found, meanings []meaning) error {
	var inside, below []*Keeper
	for _, k := range c.keepers {
		switch match, isBelow := c.match(k, meanings); {
		case match == nil:
		case isBelow:
			below = append(below, match)
		default:
			inside = append(inside, match)
		}
	}
	if len(inside) == 0 && len(found.Keepers) == 0 {
		found.Keepers, found.Directory = below, len(below) > 0
		return nil
	}
	if err := c.checkNoRootMeant(inside, below, meanings); err != nil {
		return err
	}
	for _, k := range inside {
		if !slices.ContainsFunc(found.Keepers, k.isAt) {
			found.Keepers = append(found.Keepers, k)
		}
	}
	return nil
}

// match returns a copy of k with the path that a meaning gives it; nil if none fits. isBelow: the whole folder lies below the path.
func (c *catalog) match(k *Keeper, meanings []meaning) (match *Keeper, isBelow bool) {
	for _, r := range meanings {
		for _, at := range k.places(r.former) {
			top, ok := c.spell(k, at, r)
			if !ok {
				continue
			}
			rest, inside := cutPrefix(r.Path, top)
			if _, above := cutPrefix(top, r.Path); !inside && (!above || r.form > withoutRoot || r.former || match != nil) {
				continue
			}
			fit := *k
			fit.Path = path.Join(k.Path, rest)
			fit.named = r.DaemonNo == k.Daemon.No
			if inside {
				fit.typedName = path.Base(at.Path)
				return &fit, false
			}
			match = &fit
		}
	}
	return match, match != nil
}

// spell is one of the places of a folder in the form of a meaning.
func (c *catalog) spell(k *Keeper, at Location, r meaning) (top string, ok bool) {
	if r.DaemonNo != 0 && r.DaemonNo != at.DaemonNo {
		return "", false
	}
	root, below, _ := strings.Cut(at.Path, "/")
	switch r.form {
	case withRoot:
		return at.Path, true
	case nameOnly:
		return path.Base(at.Path), true
	case endOnly:
		return below, k.isStray() || c.root(at.DaemonNo, root).GetPath() == ""
	}
	return below, true
}

// addStrays looks among the folders of unknown origin for those that may belong to the places. On a new server, all copies are such.
func (c *catalog) addStrays(found *Found, places []Location, to uuid.UUID) {
	direct, hasCopy := slices.Clone(found.Keepers), found.hasCopy()
	for _, at := range places {
		root, rest, _ := strings.Cut(at.Path, "/")
		hasOwn := slices.ContainsFunc(direct, func(k *Keeper) bool { return k.Daemon.No == at.DaemonNo })
		strays, isBelow := c.straysAt(at.DaemonNo, meaning{Location: Location{Path: at.Path}})
		// The copy of a backup has the ID of its root, so any other root is that of another directory.
		mayHaveOtherID := !isBackedUpDirectory(c.machine(at.DaemonNo), root)
		if len(strays) == 0 && mayHaveOtherID && (rest != "" || len(c.roots[at.DaemonNo]) == 1) {
			strays, isBelow = c.straysAt(at.DaemonNo, meaning{Location: Location{Path: rest}, form: withoutRoot})
		}
		// A daemon that has such folders, and is not the one to restore to, is the one with the copies.
		holdsCopies := !hasCopy && hasOwn && c.machine(at.DaemonNo).ID != to && (isBelow || to != uuid.Nil)
		if len(strays) == 0 || holdsCopies || len(direct) > 0 && isBelow != found.Directory {
			continue
		}
		for _, k := range strays {
			k.asked = Location{at.DaemonNo, root}
			if hasCopy {
				found.strays = append(found.strays, k)
			} else if i := slices.IndexFunc(found.Keepers, k.isAt); i < 0 {
				found.Keepers, found.Directory = append(found.Keepers, k), isBelow
			} else if c.machine(at.DaemonNo).ID == to {
				found.Keepers[i].asked = k.asked
			}
		}
	}
}

// isBackedUpDirectory reports a root that a daemon serves as the source of a backup, and which therefore has only originals.
func isBackedUpDirectory(m *Machine, root string) bool {
	return strings.Contains(m.Name, ".") && archive.RootIDOf(m.Name) == root
}

func (c *catalog) straysAt(otherThan int64, r meaning) (list []*Keeper, isBelow bool) {
	for _, k := range c.keepers {
		if !k.isStray() || k.Daemon.No == otherThan || isBackedUpDirectory(k.Daemon, k.Summary.GetContentRootId()) {
			continue
		}
		if match, below := c.match(k, []meaning{r}); match != nil {
			list, isBelow = append(list, match), below
		}
	}
	return list, isBelow
}
