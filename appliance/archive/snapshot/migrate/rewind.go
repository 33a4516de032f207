package migrate

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive/snapshot"
)

// folder is a directory or a loose file that had jobs of its own.
type folder struct {
	path   string
	entry  *snapshot.Entry
	logs   []*log
	origin *origin // may be nil
	unread []snapshot.Problem
}

// lost stands for a file that existed, and whose content has expired or is damaged. No file has its hash.
var lost = &snapshot.Entry{Kind: snapshot.File}

func isLost(e *snapshot.Entry) bool {
	return e != nil && e.Kind == snapshot.File && e.Hash == lost.Hash
}
func isDir(e *snapshot.Entry) bool  { return e != nil && e.Kind == snapshot.Directory }
func isFile(e *snapshot.Entry) bool { return e != nil && !isDir(e) && !isLost(e) }

// edits has, by path, functions that get a copy of an entry and return the one to take its place; nil stands for none. Those below a
// directory run first, and make it without attributes if it is missing.
type edits map[string]func(*snapshot.Entry) *snapshot.Entry

// edit stores an edited tree.
func (m *migration) edit(tree snapshot.Hash, all edits) (snapshot.Hash, error) {
	if len(all) == 0 {
		return tree, nil
	}
	below := map[string]edits{}
	for name, edit := range all {
		first, rest, isDeeper := strings.Cut(name, "/")
		if below[first] == nil {
			below[first] = edits{}
		}
		if isDeeper {
			below[first][rest] = edit
		}
	}
	return m.Edit(tree, slices.Sorted(maps.Keys(below)), func(name string, e *snapshot.Entry) (*snapshot.Entry, error) {
		var inside snapshot.Hash
		if isDir(e) {
			inside = e.Hash
		}
		switch inside, err := m.edit(inside, below[name]); {
		case err != nil:
			return nil, err
		case isDir(e):
			e.Hash = inside
		case inside != snapshot.Hash{}:
			e = &snapshot.Entry{Kind: snapshot.Directory, Hash: inside}
		}
		if edit := all[name]; edit != nil {
			e = edit(e)
		}
		return e, nil
	})
}

// then runs after the earlier edits of the path.
func (all edits) then(name string, edit func(*snapshot.Entry) *snapshot.Entry) {
	if earlier := all[name]; earlier != nil {
		all[name] = func(e *snapshot.Entry) *snapshot.Entry { return edit(earlier(e)) }
	} else {
		all[name] = edit
	}
}

func (all edits) set(name string, to *snapshot.Entry) {
	all.then(name, func(*snapshot.Entry) *snapshot.Entry {
		if to == nil {
			return nil
		}
		return new(*to)
	})
}

// setAttrs changes a directory, which it makes if the path is free, or else a file.
func (all edits) setAttrs(name string, ofDir bool, a attrs) {
	all.then(name, func(e *snapshot.Entry) *snapshot.Entry {
		if e == nil && ofDir {
			e = &snapshot.Entry{Kind: snapshot.Directory}
		}
		if e != nil && isDir(e) == ofDir {
			a.onto(&e.Attrs)
		}
		return e
	})
}

// remove leaves a directory that is not empty, since other programs write to a copy too.
func (all edits) remove(name string, ofDir bool) {
	all.then(name, func(e *snapshot.Entry) *snapshot.Entry {
		if isDir(e) == ofDir && (!ofDir || e.Hash == snapshot.Hash{}) {
			return nil
		}
		return e
	})
}

// ensureDir gives a directory that is new its known attributes. Otherwise it gets a neighbour's owner and time, and is closed to others.
func (all edits) ensureDir(name string, known map[string]snapshot.Attrs, neighbour snapshot.Attrs) {
	neighbour.Mode, neighbour.Xattrs = 0o700, ""
	all.then(name, func(e *snapshot.Entry) *snapshot.Entry {
		if e = cmp.Or(e, &snapshot.Entry{Kind: snapshot.Directory}); isDir(e) && e.Attrs == (snapshot.Attrs{}) {
			e.Attrs = cmp.Or(known[name], neighbour)
		}
		return e
	})
}

func (all edits) ensureParents(name string, known map[string]snapshot.Attrs, neighbour snapshot.Attrs) {
	for dir := path.Dir(name); dir != "." && all[dir] == nil; dir = path.Dir(dir) {
		all.ensureDir(dir, known, neighbour)
	}
}

// A folder is rewound under this name in a tree of its own, so that a loose file and a renamed folder need no other code.
const top = "top"

// rewind undoes the logs of a folder one by one, and notes at each time what the source had of it.
func (m *migration) rewind(f *folder) error {
	present, err := m.discountOutside(f)
	if err != nil {
		return err
	}
	logs := slices.SortedStableFunc(slices.Values(f.logs), func(a, b *log) int { return a.At.Compare(b.At) })
	absences, times := f.absences(logs), []time.Time{{}}
	for _, l := range logs {
		times = append(times, l.At)
	}
	for _, a := range absences {
		times = append(times, a.Since.UTC(), a.Until.UTC())
	}
	slices.SortFunc(times, func(a, b time.Time) int { return b.Compare(a) })

	entry, name, later := present, f.path, map[File]*snapshot.Entry{}
	var next *moment
	for _, at := range slices.Compact(times) {
		for ; len(logs) > 0 && logs[len(logs)-1].At.After(at); logs = logs[:len(logs)-1] {
			l := logs[len(logs)-1]
			if l.First {
				entry, logs, absences = nil, logs[:1], nil
			} else if entry, err = m.editFolder(entry, m.undo(f, l, later)); err != nil {
				return err
			}
			name = path.Join(path.Dir(f.path), path.Base(l.Folder))
		}
		shown := entry
		if i := absenceAt(absences, at); i >= 0 {
			if a := absences[i]; a.Until.IsZero() && at.Equal(a.Since) {
				m.moment(at).isKept = true
			}
			left := edits{}
			for _, d := range absences[i].Directories {
				d.Ownership.Mtime = d.Mtime
				left.setAttrs(path.Join(top, d.Path), true, d.Ownership)
			}
			if shown, err = m.editFolder(nil, left); err != nil {
				return err
			}
		}
		now := m.moment(at)
		if shown != nil {
			now.set[name] = shown
		}
		if next != nil && shown != nil {
			next.gone = append(next.gone, name)
		}
		next = now
	}
	return nil
}

// absenceAt returns the index of the one that a time lies in; -1 if there is none.
func absenceAt(absences []*absence, at time.Time) int {
	return slices.IndexFunc(absences, func(a *absence) bool { return !at.Before(a.Since) && (a.Until.IsZero() || at.Before(a.Until)) })
}

// absences ends each time in which a folder was emptied at the first job that changed its files, since the server reported that later.
func (f *folder) absences(logs []*log) []*absence {
	if f.origin == nil {
		return nil
	}
	for _, a := range f.origin.Absences {
		i := slices.IndexFunc(logs, func(l *log) bool { return (l.First || len(l.Changes) > 0) && l.At.After(a.Since) })
		if len(a.Directories) > 0 && i >= 0 && (a.Until.IsZero() || logs[i].At.Before(a.Until)) {
			a.Until = logs[i].At
		}
	}
	return f.origin.Absences
}

// editFolder applies edits of paths that begin with top.
func (m *migration) editFolder(entry *snapshot.Entry, all edits) (edited *snapshot.Entry, err error) {
	if len(all) == 0 {
		return entry, nil
	}
	wrap := edits{}
	wrap.set(top, entry)
	tree, err := m.edit(snapshot.Hash{}, wrap)
	if err != nil {
		return nil, err
	}
	all.then(top, func(e *snapshot.Entry) *snapshot.Entry {
		edited = e
		return e
	})
	_, err = m.edit(tree, all)
	return edited, err
}

// undo returns the edits that take a log back. later collects the files that a path has had since, because an undone job has moved its
// versions back out of the trash.
func (m *migration) undo(f *folder, l *log, later map[File]*snapshot.Entry) edits {
	all, trash := edits{}, cmp.Or(m.jobs[l.Job], &job{}).entries
	for _, c := range l.Changes {
		if c.Kind == repaired {
			continue
		}
		all.then(path.Join(top, c.Path), func(e *snapshot.Entry) *snapshot.Entry {
			if isFile(e) {
				later[fileOf(c.Path, e)] = new(*e)
			}
			want := File{Path: c.Path}
			_ = want.Hash.UnmarshalText([]byte(cmp.Or(c.Lost, c.SHA256))) // without a digest nothing is found
			switch trashed := trash[path.Join(l.Folder, c.Path)]; {
			case c.Kind == added && isDir(e):
				return e
			case c.Kind == added:
				return nil
			case isFile(trashed) && c.isVersion(trashed):
				return new(*trashed)
			}
			return new(*cmp.Or(later[want], lost))
		})
	}
	for _, file := range l.Files {
		if file.Was != nil {
			all.setAttrs(path.Join(top, file.Path), false, *file.Was)
		}
	}
	for _, d := range l.Directories {
		if d.Was != nil {
			all.setAttrs(path.Join(top, d.Path), true, *d.Was)
		} else {
			all.remove(path.Join(top, d.Path), true)
		}
	}
	for _, c := range l.Changes {
		if c.Kind != added {
			all.ensureParents(path.Join(top, c.Path), nil, f.entry.Attrs)
		}
	}
	for name, e := range trash { // a refresh has always made a directory in its trash for each that it removed
		if below, isInside := strings.CutPrefix(name, l.Folder+"/"); !l.Complete && isInside && isDir(e) {
			all.ensureDir(path.Join(top, below), nil, f.entry.Attrs)
		}
	}
	return all
}

// discountOutside returns a folder without what other programs have done to it, so that their bytes never pass for a version.
func (m *migration) discountOutside(f *folder) (*snapshot.Entry, error) {
	var newest string
	for _, l := range f.logs {
		newest = max(newest, l.name)
	}
	all := edits{}
	state, err := readState(m.root, f.path, newest)
	for _, p := range f.unread {
		below := p.Path[len(f.path)+1:]
		if state == nil || state[below] != nil {
			if all.set(path.Join(top, below), lost); !m.isSalvage {
				return nil, m.unreadable(p)
			}
		}
	}
	if err != nil && !m.isSalvage {
		return nil, err
	} else if state == nil {
		return m.editFolder(f.entry, all)
	}
	correct := func(below string, e *snapshot.Entry) error {
		s, name := state[below], path.Join(top, below)
		delete(state, below)
		if s == nil {
			all.remove(name, isDir(e))
			return nil
		}
		was, wasDir := attrs{s.Mode, s.UID, s.GID, time.Unix(s.Seconds, int64(s.Nanos))}, s.Kind == 2
		switch {
		case !wasDir && (!isFile(e) || fileOf("", e).Hash != s.Hash):
			all.set(name, lost)
		case wasDir && !isDir(e):
			all.remove(name, false)
			fallthrough
		case e.Mode != was.Mode || e.UID != was.UID || e.GID != was.GID || !e.Mtime().Equal(was.Mtime):
			all.setAttrs(name, wasDir, was)
		}
		return nil
	}
	if isDir(f.entry) {
		err = m.walk(f.entry.Hash, correct)
	}
	err = cmp.Or(err, correct("", f.entry))
	for below := range state {
		err = cmp.Or(err, correct(below, nil))
	}
	if err != nil {
		return nil, err
	}
	return m.editFolder(f.entry, all)
}
