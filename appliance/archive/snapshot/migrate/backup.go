package migrate

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/snapshot"
)

// migration makes the records of one backup.
type migration struct {
	*snapshot.Importer
	*plan
	part   *part
	result *Result

	dirs    map[string]snapshot.Attrs // of the plain copy
	groups  map[beneath.FileID]uint64 // of hard links
	folders map[string]*folder        // by present path
	moments map[time.Time]*moment

	found   map[File]*version // the files of the evictions, by path and hash, and by hash alone
	evicted map[File]bool     // those that the newest snapshot names
	unnamed map[File]*version // the sound versions that no record names yet
}

func (p *plan) record(ctx context.Context, part *part, result *Result) error {
	im, err := (&snapshot.Backup{Root: p.root, Name: part.Name}).Import(ctx)
	if err != nil {
		return err
	}
	defer im.Close()
	m := &migration{Importer: im, plan: p, part: part, result: result, dirs: map[string]snapshot.Attrs{},
		groups: map[beneath.FileID]uint64{}, folders: map[string]*folder{}, moments: map[time.Time]*moment{},
		found: map[File]*version{}, evicted: map[File]bool{}, unnamed: map[File]*version{}}
	records, err := snapshot.NewReader(p.root, part.Name).Records()
	if err != nil {
		return err
	}
	var claims []string
	if len(records) > 0 && p.isSalvage {
		return nil
	} else if len(records) > 0 {
		records, err = m.addTo(records)
	} else if records, err = m.history(); part.isShown && !p.isSalvage {
		claims = slices.Collect(maps.Keys(m.folders))
	}
	if part.Records = len(records); err != nil || len(records) == 0 {
		return err
	}
	return m.Commit(records, claims)
}

// history returns the first records of a backup.
func (m *migration) history() ([]*snapshot.Snapshot, error) {
	for _, e := range m.facts.Evictions {
		for _, f := range e.Files {
			m.found[f.File], m.found[File{Hash: f.Hash}] = nil, nil
		}
	}
	if err := m.scanPlainCopy(); err != nil {
		return nil, err
	}
	if err := m.scanTrash(); err != nil {
		return nil, err
	}
	for _, f := range m.folders {
		if err := m.rewind(f); err != nil {
			return nil, err
		}
	}
	evictions, err := m.evictions()
	if err != nil {
		return nil, err
	}
	records, err := m.replay()
	if err != nil || len(records) == 0 {
		return nil, err
	}
	newest := len(records) - 1
	for records[newest].Deleted {
		newest--
	}
	if records[newest].Evictions = evictions; m.isHeld() {
		pinning := *records[newest]
		pinning.Parent, pinning.Pinned = uint64(newest+1), uint64(newest+1)
		records = append(records, &pinning)
	}
	if m.isSalvage {
		return records, nil
	}
	return records, m.check(records)
}

func (m *migration) isHeld() bool {
	held := setOf(m.facts.Held)
	for name, f := range m.folders {
		if m.part.isShown && held[name] || f.origin != nil && !f.origin.HeldSince.IsZero() {
			return true
		}
	}
	return false
}

// addTo returns records for the versions that a backup's own do not name: an earlier release has made them after a rollback.
// The next run records what that release has left in the plain copy.
func (m *migration) addTo(records []*snapshot.Snapshot) ([]*snapshot.Snapshot, error) {
	if err := m.scanTrash(); err != nil {
		return nil, err
	}
	var known snapshot.Hash
	for i, r := range records {
		trees := []snapshot.Hash{r.Tree}
		for _, e := range r.Evictions {
			if i == len(records)-1 || records[i+1].Deleted {
				trees = append(trees, e.Tree)
			}
		}
		for _, tree := range trees {
			err := m.Changes(known, tree, func(name string, _, e *snapshot.Entry) error {
				if isFile(e) {
					delete(m.unnamed, fileOf(name, e))
				}
				return nil
			})
			if known = tree; err != nil {
				return nil, err
			}
		}
	}
	r := &replayer{migration: m}
	err := r.nameTheRest()
	return r.records, err
}

// scan visits all below a directory, and returns what it could not read.
func (m *migration) scan(dir string, o snapshot.ScanOptions, visit func(below string, e *snapshot.Entry)) ([]snapshot.Problem, error) {
	top, unread, err := m.Scan(dir, o)
	if err != nil {
		return nil, err
	}
	if dir == "" && m.isOwn {
		m.dirs[""] = top.Attrs
	}
	return unread, m.walk(top.Hash, func(below string, e *snapshot.Entry) error {
		if name := path.Join(dir, below); e.LinkGroup != 0 { // each scan numbers its own, and versions are links to present files too
			st, err := m.root.Lstat(name)
			if err != nil {
				return err
			}
			if id := m.root.FileID(name, st); m.groups[id] == 0 {
				m.groups[id] = e.LinkGroup
			} else {
				e.LinkGroup = m.groups[id]
			}
		}
		visit(below, e)
		return nil
	})
}

// walk visits a copy of each entry.
func (m *migration) walk(tree snapshot.Hash, visit func(name string, e *snapshot.Entry) error) error {
	return m.Changes(snapshot.Hash{}, tree, func(name string, _, e *snapshot.Entry) error { return visit(name, new(*e)) })
}

// scanPlainCopy reads the backup's folders, and all else too in a root that is its own.
func (m *migration) scanPlainCopy() error {
	above, unknown := map[string]bool{}, map[string]*folder{}
	for name, home := range m.homes {
		for name = path.Dir(name); home == m.part && name != "."; name = path.Dir(name) {
			above[name] = true
		}
	}
	isAnothers := func(name string, _ bool) bool { return m.foreign[name] || !above[name] && m.homeOf(name) != m.part }
	unread, err := m.scan("", snapshot.ScanOptions{Ignore: isAnothers}, func(name string, e *snapshot.Entry) {
		if m.homes[name] == m.part {
			m.folders[name] = &folder{path: name, entry: e, logs: m.logs[logDirOf(name)], origin: m.originOf(name)}
			above, _, _ := strings.Cut(name, "/")
			delete(unknown, above)
		} else if !strings.Contains(name, "/") {
			unknown[name] = &folder{path: name, entry: e}
		}
		if e.Kind == snapshot.Directory {
			m.dirs[name] = e.Attrs
		} else {
			m.notice(&version{Entry: e, path: name})
		}
	})
	if m.isOwn && len(m.origins) == 0 { // the first releases recorded none, so all at the top counts unless it holds other folders
		maps.Copy(m.folders, unknown)
	}
	for _, p := range unread { // what is in no folder, such as lost+found, is not ours
		if m.homes[p.Path] == m.part && !m.isSalvage {
			return m.unreadable(p)
		} else if f := m.folderOf(p.Path); f != nil {
			f.unread = append(f.unread, p)
		}
	}
	return err
}

// originOf is nil for a folder that has none, or is not in the backup of its source.
func (m *migration) originOf(name string) *origin {
	if !m.part.isShown || m.homes[name] != m.part {
		return nil
	}
	return m.origins[name]
}

func (m *migration) unreadable(p snapshot.Problem) error {
	return fmt.Errorf("%s cannot be read: %s", m.root.Path(p.Path), p.Detail)
}

// version is a sound file under the path that it had. One of the plain copy has no job.
type version struct {
	*snapshot.Entry
	path string
	job  *job
}

// scanTrash makes logs for the jobs that wrote none, and finds the versions that still have the bytes with which they were retired.
func (m *migration) scanTrash() error {
	logged := map[string]*log{}
	for _, logs := range m.logs {
		for _, l := range logs {
			logged[l.Job] = l
		}
	}
	for _, j := range m.ownJobs() {
		l := logged[j.id]
		changes, made := map[string]change{}, map[*folder]*log{}
		if l != nil {
			j.retired = l.At
			for _, c := range l.Changes {
				changes[path.Join(l.Folder, c.Path)] = c
			}
		}
		unread, err := m.scan(j.trash(), snapshot.ScanOptions{}, func(name string, e *snapshot.Entry) {
			if first, _, _ := strings.Cut(name, "/"); first == beneath.ControlDir {
				return
			}
			if j.entries[name] = e; e.Kind == snapshot.Directory {
				return
			}
			c, isLogged := changes[name]
			v, isLinked := &version{e, name, j}, e.LinkGroup != 0
			if l == nil {
				e.LinkGroup = 0 // what the job added is unknown, and may be the same file under a later name
				m.logUnlogged(j, name, made)
			} else if !isLogged || !c.isVersion(e) {
				m.result.Unnamed = append(m.result.Unnamed, path.Join(j.history(), name))
				return
			}
			if isLinked {
				m.noteLinked(v)
			}
			j.versions, m.unnamed[fileOf(name, e)] = append(j.versions, v), v
			m.notice(v)
		})
		if err != nil {
			return err
		} else if len(unread) > 0 && !m.isSalvage {
			return m.unreadable(unread[0])
		}
	}
	return nil
}

func (m *migration) ownJobs() (jobs []*job) {
	for _, id := range slices.Sorted(maps.Keys(m.jobs)) {
		if m.jobs[id].part == m.part {
			jobs = append(jobs, m.jobs[id])
		}
	}
	return jobs
}

func (m *migration) noteLinked(v *version) {
	name := path.Join(v.job.trash(), v.path)
	if st, err := m.root.Lstat(name); err == nil {
		id := m.root.FileID(name, st)
		m.part.linked[id] = append(m.part.linked[id], v)
	}
}

// logUnlogged enters a version into a log of the nearest folder above it.
func (m *migration) logUnlogged(j *job, name string, made map[*folder]*log) {
	if f := m.folderOf(name); f != nil {
		if made[f] == nil {
			made[f] = &log{Job: j.id, At: j.retired, Folder: f.path}
			f.logs = append(f.logs, made[f])
		}
		made[f].Changes = append(made[f].Changes, change{Path: strings.TrimPrefix(name[len(f.path):], "/"), Kind: replaced})
	}
}

func (m *migration) folderOf(name string) *folder {
	for name != "." && m.folders[name] == nil {
		name = path.Dir(name)
	}
	return m.folders[name]
}

func fileOf(name string, e *snapshot.Entry) File {
	if e.Kind == snapshot.Symlink {
		return File{name, sha256.Sum256([]byte(e.Target))}
	}
	return File{name, e.Hash}
}
