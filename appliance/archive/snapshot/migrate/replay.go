package migrate

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"time"

	"signalbox/appliance/archive/snapshot"
)

// moment is what has changed at one time. The zero time is the state before all logs.
type moment struct {
	gone         []string // paths of folders; they go before others are set
	set          map[string]*snapshot.Entry
	begun, ended []*link
	root         *attrs
	isKept       bool // a folder has left its source for good, and its copy was to stay for ever
}

func (m *migration) moment(at time.Time) *moment {
	if at = at.UTC(); m.moments[at] == nil {
		m.moments[at] = &moment{set: map[string]*snapshot.Entry{}}
	}
	return m.moments[at]
}

// addSources enters the links and the attributes of the directories that the folders came from.
func (m *migration) addSources() {
	sources := map[string]bool{}
	for name := range m.origins {
		if o := m.originOf(name); o != nil {
			sources[o.Daemon+":"+o.SourceRoot] = true
		}
	}
	for source := range sources {
		for _, l := range m.links[source] {
			if l == nil || !l.Until.IsZero() && !l.Until.After(l.Since) {
				continue
			}
			if m.moment(l.Since).begun = append(m.moment(l.Since).begun, l); !l.Until.IsZero() {
				m.moment(l.Until).ended = append(m.moment(l.Until).ended, l)
			}
		}
		if states := m.rootAttrs[source]; len(sources) == 1 && len(states) > 0 {
			states[0].Since = time.Time{}
			for _, s := range states {
				m.moment(s.Since).root = &s.attrs
			}
		}
	}
}

// replayer goes through the moments. Its work at each is that of the paths which differ.
type replayer struct {
	*migration
	bare    snapshot.Hash // the folders, with their lost files and without the links between them
	state   snapshot.Snapshot
	lost    map[string]bool
	links   map[string]*link // by path
	firsts  map[string]int   // how many of those have a path as their first name
	records []*snapshot.Snapshot
}

// replay returns the records in the order of their times. If there are any, one is a snapshot.
func (m *migration) replay() ([]*snapshot.Snapshot, error) {
	m.addSources()
	m.moment(time.Time{})
	r := &replayer{migration: m, lost: map[string]bool{}, links: map[string]*link{}, firsts: map[string]int{}}
	r.state.Attrs = m.dirs[""]
	folders, times := snapshot.Hash{}, slices.SortedFunc(maps.Keys(m.moments), time.Time.Compare)
	for _, at := range times {
		now, all := m.moments[at], edits{}
		for _, name := range now.gone {
			all.set(name, nil)
		}
		for name, e := range now.set {
			all.set(name, e)
			all.ensureParents(name, m.dirs, e.Attrs)
		}
		if at.IsZero() { // nothing says since when there was this state
			if at = m.facts.Now; len(times) > 1 {
				at = times[1].Add(-time.Second)
			}
		}
		var err error
		if folders, err = m.edit(folders, all); err != nil {
			return nil, err
		}
		if err := r.advance(at, now, folders); err != nil {
			return nil, err
		}
	}
	if len(r.records) == 0 && len(m.unnamed)+len(m.evicted) > 0 {
		r.records = append(r.records, new(r.state))
	}
	if err := r.keepDoubtful(); err != nil {
		return nil, err
	}
	named := len(r.records)
	err := r.nameTheRest()
	hasNoParent := setOf(r.records[named:])
	slices.SortStableFunc(r.records, func(a, b *snapshot.Snapshot) int { return cmp.Or(a.Time.Compare(b.Time), rank(a)-rank(b)) })
	var parent uint64
	for i, record := range r.records {
		if !hasNoParent[record] {
			record.Parent = parent
		}
		if !record.Deleted {
			parent = uint64(i + 1)
		}
	}
	return r.records, err
}

// rank puts the files that were lost at a time before the snapshot that lacks them.
func rank(record *snapshot.Snapshot) int {
	if record.Deleted {
		return 0
	}
	return 1
}

// advance writes the records of one moment.
func (r *replayer) advance(at time.Time, now *moment, bare snapshot.Hash) error {
	before := r.state
	changed, err := r.relink(now, bare)
	if err != nil {
		return err
	}
	gone, dirs, arrived := map[string]*snapshot.Entry{}, map[string]snapshot.Attrs{}, map[snapshot.Hash]bool{}
	err = r.Changes(r.bare, bare, func(name string, was, is *snapshot.Entry) error {
		if changed[name] = nil; is != nil {
			changed[name] = new(*is)
		}
		if isDir(was) {
			dirs[name] = was.Attrs
		} else if isFile(was) && (is == nil || is.Kind != was.Kind) && !isLost(is) && !r.evicted[fileOf(name, was)] {
			gone[name] = new(*was)
		}
		if isFile(is) && is.Size > 0 && (was == nil || was.Hash != is.Hash) {
			arrived[is.Hash] = true
		}
		return nil
	})
	if err != nil {
		return err
	}
	maps.DeleteFunc(gone, func(_ string, e *snapshot.Entry) bool { return arrived[e.Hash] }) // a rename deletes nothing
	if err := r.addDeleted(at, gone, dirs, now.isKept); err != nil {
		return err
	}
	all := edits{}
	for name, e := range changed {
		all[name] = func(was *snapshot.Entry) *snapshot.Entry { return r.finish(name, was, e) }
	}
	if r.state.Tree, err = r.edit(r.state.Tree, all); err != nil {
		return err
	}
	if now.root != nil {
		now.root.onto(&r.state.Attrs)
	}
	r.bare, r.state.Time, r.state.UnreadCount, r.state.Unread = bare, at, len(r.lost), r.someLost()
	isNews := r.state.Tree != before.Tree || r.state.UnreadCount != before.UnreadCount
	if isNews || len(r.records) > 0 && r.state.Attrs != before.Attrs {
		r.records = append(r.records, new(r.state))
	}
	return nil
}

// relink follows the links that begin and end, and returns the entries of their paths.
func (r *replayer) relink(now *moment, bare snapshot.Hash) (map[string]*snapshot.Entry, error) {
	for _, l := range now.ended {
		delete(r.links, l.Path)
		r.firsts[l.SameAs]--
	}
	for _, l := range now.begun {
		r.links[l.Path] = l
		r.firsts[l.SameAs]++
	}
	entries, look := map[string]*snapshot.Entry{}, edits{}
	for _, l := range slices.Concat(now.ended, now.begun) {
		for _, name := range []string{l.Path, cmp.Or(l.SameAs, l.Path)} {
			look[name] = func(e *snapshot.Entry) *snapshot.Entry {
				entries[name] = e
				return e
			}
		}
	}
	_, err := r.edit(bare, look)
	return entries, err
}

// finish returns what the snapshot has in the place of an entry of the bare tree, and keeps the counts.
func (r *replayer) finish(name string, was, e *snapshot.Entry) *snapshot.Entry {
	l := cmp.Or(r.links[name], &link{})
	switch delete(r.lost, name); {
	case isLost(e):
		r.lost[name], e = true, nil
	case isDir(e):
		if e.Hash = (snapshot.Hash{}); isDir(was) {
			e.Hash = was.Hash
		}
	case e != nil:
		delete(r.unnamed, fileOf(name, e))
		if e.Kind == snapshot.File && (l.SameAs != "" || r.firsts[name] > 0) { // the folders were copied apart, so the names may differ
			sum := fnv.New64a()
			fmt.Fprint(sum, cmp.Or(l.SameAs, name), e.Hash, e.Attrs)
			e.LinkGroup = max(1, sum.Sum64())
		}
	case l.Target != "":
		e = &snapshot.Entry{Kind: snapshot.Symlink, Target: l.Target}
		l.Symlink.onto(&e.Attrs)
	}
	count(&r.state, was, -1)
	count(&r.state, e, 1)
	return e
}

func count(s *snapshot.Snapshot, e *snapshot.Entry, n int64) {
	if e != nil && e.Kind == snapshot.File {
		s.Files, s.Bytes = s.Files+n, s.Bytes+n*e.Size
	}
}

// someLost names few, since each snapshot from before an expiry repeats them.
func (r *replayer) someLost() (list []snapshot.Problem) {
	for name := range r.lost {
		if len(list) == 20 {
			break
		}
		list = append(list, snapshot.Problem{Path: name, Cause: snapshot.Damaged, Detail: "its version of that time had expired or was damaged"})
	}
	slices.SortFunc(list, func(a, b snapshot.Problem) int { return cmp.Compare(a.Path, b.Path) })
	return list
}

func (r *replayer) addDeleted(at time.Time, files map[string]*snapshot.Entry, dirs map[string]snapshot.Attrs, isKept bool) (err error) {
	if len(files) > 0 {
		record := &snapshot.Snapshot{Time: at, Deleted: true, Kept: isKept}
		for _, e := range files {
			count(record, e, 1)
		}
		record.Attrs, r.records = r.state.Attrs, append(r.records, record)
		record.Tree, err = r.treeOf(files, dirs)
	}
	return err
}

// nameTheRest takes the versions that no snapshot has for last ones, such as those of a folder whose copy was removed.
func (r *replayer) nameTheRest() error {
	doubts := r.doubts()
	for _, j := range r.ownJobs() {
		files := map[string]*snapshot.Entry{}
		for _, v := range j.versions {
			if r.unnamed[fileOf(v.path, v.Entry)] == v {
				files[v.path] = v.Entry
			}
		}
		isKept := slices.ContainsFunc(j.versions, func(v *version) bool { return files[v.path] != nil && doubts.has(v) })
		if err := r.addDeleted(j.retired, files, r.dirs, isKept); err != nil {
			return err
		}
	}
	return nil
}

// treeOf makes a tree of some files.
func (m *migration) treeOf(files map[string]*snapshot.Entry, dirs map[string]snapshot.Attrs) (snapshot.Hash, error) {
	all := edits{}
	for name, e := range files {
		all.set(name, e)
		all.ensureParents(name, dirs, e.Attrs)
	}
	return m.edit(snapshot.Hash{}, all)
}
