// Package migrate turns a root that releases up to 0.5.0 have written into backups. It copies no content, and changes nothing in
// the plain copy. See "Migration" in docs/dev/snapshots.md.
package migrate

import (
	"cmp"
	"context"
	"fmt"
	"path"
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
	// Mirrored are those of them that a policy with --refresh keeps. Jobs and users go on changing the others.
	Mirrored []string
	// Held are the folders whose refresh waits for approval.
	Held []string
	// Evictions are files of which the source may have no copy: evicted ones, and those of held removals.
	Evictions []Eviction

	// Doubtful are the contents that may have been evicted. Like those of the next two, they never expire.
	Doubtful []snapshot.Hash
	// DoubtfulFolders are those of which any file or version may be the last copy.
	DoubtfulFolders []string
	// KnownJobs are those of which the server can tell what they have retired. The versions of any other are doubtful.
	KnownJobs []string

	// The rest is the daemon's.

	// Name returns that of a source's backup. It is "" for a root that is one backup's own, which then takes every folder; so is nil.
	Name func(Source) string `json:"-"`
	// Made is told of each backup while the migration is still pending, perhaps more than once; nil: nobody is.
	Made func(Backup) error `json:"-"`
	// Foreign are paths that belong to no backup, such as torrents. They are neither read nor recorded.
	Foreign []string `json:"-"`
	// Now dates what has no time of its own; zero: the clock does.
	Now time.Time `json:"-"`
}

// Eviction becomes one of the newest snapshot. Files that cannot share a tree go into further ones, named ID-2 and so on.
type Eviction struct {
	ID    string
	Time  time.Time
	Files []EvictedFile
}

// EvictedFile is looked for at its path, and then by its hash.
type EvictedFile struct {
	File
	// ExpectedBytes is the size of a regular file that this root must have. If it is missing, the eviction names it all the same,
	// so that each run reports it.
	ExpectedBytes int64 `json:",omitempty"`
}

// File is a content under a path. The hash of a symbolic link is the SHA-256 of its target.
type File struct {
	Path string
	Hash snapshot.Hash
}

// Result is what a migration has found.
type Result struct {
	Backups []Backup
	// Missing are the expected files of Facts.Evictions that the backups lack.
	Missing []File
	// Unnamed are the paths, in a history, of what lay in the trash and was no sound version. Nothing expires them.
	Unnamed []string
}

// Backup is one that a migration has made, or added to.
type Backup struct {
	Name    string
	Source  Source
	Records int // that this call has written
}

// Pending reports a root that Run has work in.
func Pending(root *beneath.Root) (bool, error) {
	for _, name := range oldFiles {
		if _, err := root.Lstat(name); !beneath.IsNotFound(err) {
			return err == nil, err
		}
	}
	jobs, err := listJobs(root)
	return len(jobs) > 0, err
}

// Run migrates a root, or finishes an interrupted call. It must succeed before anything else writes a backup there, and no job of
// the earlier release may be open there. Until all backups have their records, it writes only in their own directories.
func Run(ctx context.Context, root *beneath.Root, facts Facts) (*Result, error) {
	facts.Now = cmp.Or(facts.Now, time.Now()).UTC()
	if facts.Name == nil {
		facts.Name = func(Source) string { return "" }
	}
	p, result, err := makeBackups(ctx, root, facts, false)
	if err != nil {
		_, _, _ = makeBackups(ctx, root, facts, true) // the first error says more
		return nil, fmt.Errorf("the old versions are not migrated: %w", err)
	}
	names, err := snapshot.Names(root)
	for _, name := range names {
		if strings.HasPrefix(name, salvagePrefix) {
			err = cmp.Or(err, root.RemoveAll(ctx, snapshot.Dir(name)))
		}
	}
	if err != nil {
		return nil, err
	}
	for _, part := range p.sortedParts() {
		if err := p.unlinkShown(ctx, part); err != nil {
			return nil, err
		}
	}
	return result, p.retire()
}

// salvagePrefix begins the name of a backup that has what could be read of one that is not migrated. It holds no content.
const salvagePrefix = "_unmigrated."

func makeBackups(ctx context.Context, root *beneath.Root, facts Facts, isSalvage bool) (*plan, *Result, error) {
	p, err := newPlan(ctx, root, facts, isSalvage)
	if err != nil {
		return nil, nil, err
	}
	result := &Result{}
	for _, part := range p.sortedParts() {
		if isSalvage {
			if made, _ := snapshot.NewReader(root, part.Name).Records(); len(made) > 0 {
				continue
			}
			part.Name = salvagePrefix + cmp.Or(part.Name, "backup")
		}
		if err := p.record(ctx, part, result); err != nil {
			return nil, nil, err
		}
		if result.Backups = append(result.Backups, part.Backup); facts.Made != nil {
			if err := facts.Made(part.Backup); err != nil {
				return nil, nil, err
			}
		}
	}
	return p, result, nil
}

// unlinkShown removes the versions that are only another name of a file which the plain copy shows, as after a rename.
// The history shares no inode with that.
func (p *plan) unlinkShown(ctx context.Context, part *part) error {
	if len(part.linked) == 0 || !part.isShown {
		return nil
	}
	reader := snapshot.NewReader(p.root, part.Name)
	defer reader.Close()
	records, err := reader.Records()
	snapshots := snapshotsAmong(records)
	if err != nil || len(snapshots) == 0 {
		return err
	}
	return reader.Diff(ctx, snapshot.Hash{}, snapshots[len(snapshots)-1].Tree, func(c snapshot.Change) error {
		st, err := p.root.Lstat(c.Path)
		if err != nil || st.Nlink < 2 {
			return nil
		}
		id := p.root.FileID(c.Path, st)
		for _, v := range part.linked[id] {
			if v.Hash == c.Is.Hash {
				err = cmp.Or(err, p.root.Unlink(path.Join(v.job.trash(), v.path)))
			}
		}
		delete(part.linked, id)
		return err
	})
}

// retire takes the versions out of the reach of an earlier release, which expires the trash by time alone. The logs go last, because
// a repeated call needs them.
func (p *plan) retire() error {
	retired := path.Join(retiredDir, p.facts.Now.Format("2006-01-02T150405.000000Z"))
	for _, j := range p.jobs {
		to := path.Join(retired, j.id)
		if j.part != nil {
			to = j.history()
		}
		if err := p.move(j.trash(), to); err != nil {
			return err
		}
	}
	if err := p.root.FlushDisk(); err != nil {
		return err
	}
	for _, name := range oldFiles {
		if err := p.move(name, path.Join(retired, path.Base(name))); err != nil {
			return err
		}
	}
	return p.root.FlushDisk()
}

// move renames what may be gone already. Nothing may be at the new path but the empty directory of an interrupted call.
func (p *plan) move(from, to string) error {
	st, err := p.root.Lstat(from)
	if beneath.IsNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}
	if _, err := p.root.MkdirAll(path.Dir(to), 0o700); err != nil {
		return err
	}
	if !st.Mode.IsDir() {
		return p.root.RenameNoReplace(from, p.root, to)
	}
	_ = p.root.Rmdir(to)
	return p.root.RenameDir(from, to)
}
