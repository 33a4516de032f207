// Package migrate turns a destination that releases up to 0.5.0 have written into snapshots. It copies no content, and changes nothing in
// the plain copy. See "Migration" in docs/dev/snapshots.md.
package migrate

import (
	"cmp"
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

// Source is the content root that folders came from. The zero value stands for an unknown one.
type Source struct{ Daemon, Root, Path string }

// Facts is what only the server's database knows of a root. Paths are below that.
type Facts struct {
	// Sources has those of the folders, by their paths. The root's origins fill in the rest.
	Sources map[string]Source
	// Name returns that of a source's backup. It is "" for a root that is one backup's own, which then takes every folder; so is nil.
	Name func(Source) string `json:"-"`
	// Mirrored are the folders that a policy with --refresh keeps.
	Mirrored []string
	// Held are the folders whose refresh waits for approval.
	Held []string
	// Evictions are files of which the source may have no copy: evicted ones, those of held removals, and doubtful ones.
	Evictions []Eviction
	// KnownJobs are those of which the server can tell which versions were evicted, or whose versions a user has released.
	// The versions of any other are doubtful.
	KnownJobs []string
	// Foreign are paths that belong to no backup, such as torrents. They are neither read nor recorded.
	Foreign []string
	// Now dates what has no time of its own; zero: the clock does.
	Now time.Time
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

// Result is what a migration has found.
type Result struct {
	Backups []Backup
	// Missing are the files of Facts.Evictions that the root lacks.
	Missing []File
	// Unnamed are the paths, in a history, of what lay in the trash and was no sound version. Nothing expires them.
	Unnamed []string
}

// Backup is one that a migration has made.
type Backup struct {
	Name    string
	Source  Source
	Records int
}

// Pending reports a root that Run has work in.
func Pending(root *beneath.Root) (bool, error) {
	jobs, err := listJobs(root)
	return len(jobs) > 0, err
}

// Run migrates a root, or finishes an interrupted call. It must succeed before anything else writes a backup there, and no job of
// the earlier release may be open there. If it fails before the records appear, it has written only in the backups' own directories.
func Run(ctx context.Context, root *beneath.Root, facts Facts) (*Result, error) {
	im, err := (&snapshot.Backup{Root: root}).Import(ctx)
	if err != nil {
		return nil, err
	}
	defer im.Close()
	m := &migration{Importer: im, root: root, facts: facts, now: cmp.Or(facts.Now, time.Now()).UTC(), dirs: map[string]snapshot.Attrs{},
		groups: map[beneath.FileID]uint64{}, folders: map[string]*folder{}, moments: map[time.Time]*moment{},
		found: map[File]*version{}, evicted: map[File]bool{}, unnamed: map[File]*version{}}
	if m.jobs, err = listJobs(root); err != nil {
		return nil, err
	}
	records, err := snapshot.NewReader(root, "").Records()
	if err != nil {
		return nil, err
	}
	if len(records) == 0 {
		if err := m.run(); err != nil {
			return nil, fmt.Errorf("the backup is not migrated: %w", err)
		}
	}
	return &m.result, m.moveTrash()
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
	if len(m.facts.Held) > 0 || slices.ContainsFunc(m.origins, func(o *origin) bool { return !o.HeldSince.IsZero() }) {
		pinning := *records[newest]
		pinning.Pinned = uint64(newest + 1)
		records = append(records, &pinning)
	}
	m.result.Backups = []Backup{{Records: len(records)}}
	return m.Commit(records, nil)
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
		if e.Kind == snapshot.Directory {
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
			if j.entries[name] = e; e.Kind == snapshot.Directory {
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
	if _, err := m.root.MkdirAll(snapshot.HistoryDir(""), 0o700); err != nil {
		return err
	}
	for _, j := range m.jobs {
		_ = m.root.Rmdir(j.history()) // an empty one is the claim of an interrupted RenameDir
		if err := m.root.RenameDir(j.trash(), j.history()); err != nil {
			return err
		}
	}
	for _, dir := range []string{beneath.ControlDir, snapshot.HistoryDir(""), trashDir} {
		if _, err := m.root.SyncDir(dir); err != nil {
			return err
		}
	}
	return nil
}
