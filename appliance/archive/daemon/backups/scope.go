package backups

import (
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/archive/snapshot"
)

// scope is the part of a root that a policy covers. Its methods are asked about a directory before its entries.
type scope struct {
	paths, excludes [][]string
	depth           int // of the longest of those patterns
	ignore          folder.Ignore
	ignoresFromTop  bool
	others          map[string]bool // the paths of torrents, and of replicated backups
	source          *beneath.Root   // nil at a destination
	private         []string        // the directories in which it has met secrets, sorted
	mark            *mark           // of the directory that was asked about last, since a scan asks about all its entries in a row
}

// mark is what a directory's archive.PrivateMark says.
type mark struct {
	dir, except string
	exists      bool
}

// parseScope needs no look at the root.
func parseScope(q *pb.BackupScope) (s *scope, err error) {
	s = &scope{others: map[string]bool{}, ignoresFromTop: q.GetIgnoreFromTop()}
	split := func(patterns []string) (all [][]string) {
		for _, p := range patterns {
			names := archive.Segments(p)
			all, s.depth = append(all, names), max(s.depth, len(names))
		}
		return all
	}
	s.paths, s.excludes = split(q.GetPaths()), split(q.GetExcludes())
	if s.ignore, err = folder.ParseIgnore(q.GetIgnore()); err != nil {
		return nil, backend.Fail("INVALID_ARGUMENT", "ignore: %v", err)
	}
	return s, nil
}

// scopeOf is for the call's root as a source.
func (c *call) scopeOf(q *pb.BackupScope) (*scope, error) {
	s, err := parseScope(q)
	if err != nil {
		return nil, err
	}
	s.source = c.root
	if q.GetBesideTorrents() {
		if s.others, err = c.torrents(); err != nil {
			return nil, err
		}
	}
	for _, name := range q.GetReplicated() {
		shown, err := snapshot.Shown(c.ctx, c.root, name)
		if err != nil {
			return nil, err
		}
		for _, top := range shown {
			s.others[top] = true
		}
	}
	return s, nil
}

// torrents returns their paths in the call's root.
func (c *call) torrents() (map[string]bool, error) {
	list, err := c.o.Content.ListResources(c.ctx)
	if err != nil {
		return nil, err
	}
	paths := map[string]bool{}
	for _, r := range list.Resources {
		id := r.GetResource().GetIdentity()
		if r.GetContentRootId() == c.q.GetRootId() && id.GetInfohashV1()+id.GetInfohashV2() != "" {
			paths[path.Join(r.GetRelativeDir(), id.GetDisplayName())] = true
		}
	}
	return paths, nil
}

// isOutside reports a path that the policy does not select.
func (s *scope) isOutside(name string, isDir bool) bool {
	if strings.Count(name, "/") >= s.depth {
		return false
	}
	have := archive.Segments(name)
	covers := func(pattern []string) bool { return archive.MatchesPrefix(have, pattern) }
	leadsTo := func(pattern []string) bool {
		return covers(pattern) || isDir && archive.MatchesPrefix(have, pattern[:min(len(have), len(pattern))])
	}
	return slices.ContainsFunc(s.excludes, covers) || len(s.paths) > 0 && !slices.ContainsFunc(s.paths, leadsTo)
}

// hasToken reports the daemons' directory of a user whose home is backed up. A folder that only has its name is the user's own.
func (s *scope) hasToken(dir string) (found bool) {
	if path.Base(dir) != archive.DaemonsDir {
		return false
	}
	_ = s.source.ReadDir(dir, func(e beneath.Entry) error { // the scan reports a directory that cannot be read
		_, err := s.source.Lstat(path.Join(dir, e.Name, "daemon.token"))
		found = found || err == nil
		return nil
	})
	return found
}

// isMarked reports an entry that the mark of its directory leaves out.
func (s *scope) isMarked(dir, entry string) bool {
	if s.mark == nil || s.mark.dir != dir {
		s.mark = &mark{dir: dir}
		file := path.Join(dir, archive.PrivateMark)
		if _, err := s.source.Lstat(file); err == nil {
			except, _ := s.source.ReadFile(file, pathrule.MaxComponent) // in doubt all is left out
			s.mark.exists, s.mark.except = true, pathrule.Spell(string(except))
		}
	}
	return s.mark.exists && entry != s.mark.except
}

// isPrivate reports a path with Signalbox's own secrets, and notes its directory, so that the user is told.
func (s *scope) isPrivate(name string, isDir bool) bool {
	dir, entry := path.Split(name)
	switch dir = strings.TrimSuffix(dir, "/"); {
	case s.source == nil:
		return false
	case isDir && s.hasToken(name):
		dir = name
	case !s.isMarked(dir, entry):
		return false
	}
	if i, isNoted := slices.BinarySearch(s.private, dir); !isNoted {
		s.private = slices.Insert(s.private, i, dir)
	}
	return true
}

// ignores reports a path that a scan leaves out. No policy can select Signalbox's own secrets.
func (s *scope) ignores(name string, isDir bool) bool {
	if s.isPrivate(name, isDir) || name == archive.DaemonsDir || s.others[name] || s.isOutside(name, isDir) {
		return true
	}
	if s.ignoresFromTop {
		return s.ignore.Ignores(name, isDir)
	}
	if below := folder.Below(name); below != "" {
		return s.ignore.Ignores(below, isDir)
	}
	return folder.IsLitter(name) && !slices.ContainsFunc(s.paths, func(pattern []string) bool { return pattern[0] == name })
}
