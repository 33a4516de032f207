// Package migrate turns a destination that releases up to 0.5.0 have written into snapshots. It copies no content, and changes nothing in
// the plain copy. See "Migration" in docs/dev/snapshots.md.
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

// Facts is what only the server's database knows of a destination.
type Facts struct {
	// Evictions are files of which the source may have no copy: evicted ones, those of held removals, and doubtful ones.
	Evictions []Eviction
	// DoubtfulJobs are those of Jobs of whose versions the server cannot tell whether they were evicted.
	DoubtfulJobs []string
	// Held is set while a refresh waits for approval.
	Held bool
	// Foreign are paths below the root that belong to no backup, such as torrents. They are neither read nor recorded.
	Foreign []string
}

// Eviction becomes one of the newest snapshot. Files that cannot share a tree go into further ones, named ID-2 and so on.
type Eviction struct {
	ID    string
	Time  time.Time
	Files []File
}

// File is looked for at its path, and then by its hash. That of a symbolic link is the SHA-256 of its target.
type File struct {
	Path string // below the root; may be empty
	Hash snapshot.Hash
}

// Result is what a migration has found. It is empty if the destination had records already.
type Result struct {
	Records int
	// Missing are the files of Facts.Evictions that the destination lacks.
	Missing []File
	// Unnamed are the paths, in snapshot.HistoryDir, of what lay in the trash and was no sound version. Nothing expires them.
	Unnamed []string
}

// Run migrates a destination, or finishes an interrupted call. It must succeed before anything else writes the backup, and no job of
// the earlier release may be open there. If it fails before the records appear, it has written only in .archive-control/backup.
func Run(ctx context.Context, b *snapshot.Backup, facts Facts) (*Result, error) {
	im, err := b.Import(ctx)
	if err != nil {
		return nil, err
	}
	defer im.Close()
	m := &migration{Importer: im, root: b.Root, facts: facts, now: time.Now().UTC(), dirs: map[string]snapshot.Attrs{},
		groups: map[beneath.FileID]uint64{}, folders: map[string]*folder{}, moments: map[time.Time]*moment{},
		found: map[File]*version{}, evicted: map[File]bool{}, unnamed: map[File]*version{}}
	if b.Now != nil {
		m.now = b.Now().UTC()
	}
	if m.jobs, err = listJobs(b.Root); err != nil {
		return nil, err
	}
	if !im.HasRecords() {
		if err := m.run(); err != nil {
			return nil, fmt.Errorf("the backup is not migrated: %w", err)
		}
	}
	return &m.result, m.moveTrash()
}

// Jobs lists the refreshes that have old versions at a destination.
func Jobs(root *beneath.Root) ([]string, error) {
	jobs, err := listJobs(root)
	return slices.Sorted(maps.Keys(jobs)), err
}

type migration struct {
	*snapshot.Importer
	root   *beneath.Root
	facts  Facts
	now    time.Time
	result Result

	old
	jobs    map[string]*job
	dirs    map[string]snapshot.Attrs // of the plain copy
	groups  map[beneath.FileID]uint64 // of hard links
	folders map[string]*folder        // by present path
	moments map[time.Time]*moment

	found   map[File]*version // the files of the evictions, by path and hash, and by hash alone
	evicted map[File]bool     // those that the newest snapshot names
	unnamed map[File]*version // the sound versions that no record names yet
}

func (m *migration) run() error {
	if err := m.read(m.root); err != nil {
		return err
	}
	for _, e := range m.facts.Evictions {
		for _, f := range e.Files {
			m.found[f], m.found[File{Hash: f.Hash}] = nil, nil
		}
	}
	if err := m.scanPlainCopy(); err != nil {
		return err
	}
	if err := m.scanTrash(); err != nil {
		return err
	}
	for _, f := range m.folders {
		if err := m.rewind(f); err != nil {
			return err
		}
	}
	evictions, err := m.evictions()
	if err != nil {
		return err
	}
	records, err := m.replay()
	if err != nil || len(records) == 0 {
		return err
	}
	newest := len(records) - 1
	for records[newest].Deleted {
		newest--
	}
	records[newest].Evictions = evictions
	if m.facts.Held || slices.ContainsFunc(m.origins, func(o *origin) bool { return !o.HeldSince.IsZero() }) {
		pinning := *records[newest]
		pinning.Pinned = uint64(newest + 1)
		records = append(records, &pinning)
	}
	m.result.Records = len(records)
	return m.Commit(records)
}

// scan visits all below a directory, and returns what it could not read.
func (m *migration) scan(dir string, o snapshot.ScanOptions, visit func(below string, e *snapshot.Entry)) ([]snapshot.Problem, error) {
	top, unread, err := m.Scan(dir, o)
	if err != nil {
		return nil, err
	}
	if dir == "" {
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

// scanPlainCopy also finds the folders, since the directory of their logs has only a hash of their path.
func (m *migration) scanPlainCopy() error {
	origins, unknown := map[string]*origin{}, map[string]*folder{}
	for _, o := range m.origins {
		origins[o.Path] = o
	}
	foreign := slices.Sorted(slices.Values(m.facts.Foreign))
	isForeign := func(name string, _ bool) bool {
		_, is := slices.BinarySearch(foreign, name)
		return is
	}
	unread, err := m.scan("", snapshot.ScanOptions{Ignore: isForeign}, func(name string, e *snapshot.Entry) {
		if logs, isLogged := m.logs[logDirOf(name)]; isLogged || origins[name] != nil {
			m.folders[name] = &folder{path: name, entry: e, logs: logs, origin: origins[name]}
			above, _, _ := strings.Cut(name, "/")
			delete(unknown, above)
		} else if !strings.Contains(name, "/") {
			unknown[name] = &folder{path: name, entry: e}
		}
		if e.Kind == snapshot.Dir {
			m.dirs[name] = e.Attrs
		} else {
			m.notice(&version{Entry: e, path: name})
		}
	})
	if len(origins) == 0 { // the first releases recorded none, so all at the top counts unless it holds other folders
		maps.Copy(m.folders, unknown)
	}
	for _, p := range unread { // what is in no folder, such as lost+found, is not ours
		if _, isLogged := m.logs[logDirOf(p.Path)]; isLogged || origins[p.Path] != nil {
			return m.unreadable(p)
		} else if f := m.folderOf(p.Path); f != nil {
			f.unread = append(f.unread, p)
		}
	}
	return err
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
	for _, id := range slices.Sorted(maps.Keys(m.jobs)) {
		j, l := m.jobs[id], logged[id]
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
			if j.entries[name] = e; e.Kind == snapshot.Dir {
				return
			}
			c, isLogged := changes[name]
			if l == nil {
				e.LinkGroup = 0 // what the job added is unknown, and may be the same file under a later name
				m.logUnlogged(j, name, made)
			} else if !isLogged || !c.isVersion(e) {
				m.result.Unnamed = append(m.result.Unnamed, path.Join(j.history(), name))
				return
			}
			v := &version{e, name, j}
			j.versions, m.unnamed[fileOf(name, e)] = append(j.versions, v), v
			m.notice(v)
		})
		if err != nil {
			return err
		} else if len(unread) > 0 {
			return m.unreadable(unread[0])
		}
	}
	return nil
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

// moveTrash takes the versions out of the reach of an earlier release, which expires the trash by time alone.
func (m *migration) moveTrash() error {
	if len(m.jobs) == 0 {
		return nil
	}
	if _, err := m.root.MkdirAll(snapshot.HistoryDir, 0o700); err != nil {
		return err
	}
	for _, j := range m.jobs {
		_ = m.root.Rmdir(j.history()) // an empty one is the claim of an interrupted RenameDir
		if err := m.root.RenameDir(j.trash(), j.history()); err != nil {
			return err
		}
	}
	for _, dir := range []string{beneath.ControlDir, snapshot.HistoryDir, trashDir} {
		if _, err := m.root.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
