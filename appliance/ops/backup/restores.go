package backup

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fsync"
	"signalbox/store"
)

// Restore records that a server went back to earlier data, and so abandoned the copies made in between.
type Restore struct {
	At          time.Time `json:"at"`
	To          time.Time `json:"to"`          // of the restored data
	Until       time.Time `json:"until"`       // no abandoned backup is dated later
	Generation  int       `json:"generation"`  // the last one of the Litestream replica before it
	Fingerprint string    `json:"fingerprint"` // of the master secret, since servers may share a directory
}

// InEffect returns the restores that no later one has undone by going back to before them, newest first.
func InEffect(all []Restore) (kept []Restore) {
	for _, r := range slices.SortedFunc(slices.Values(all), func(a, b Restore) int { return b.At.Compare(a.At) }) {
		if len(kept) > 0 {
			back := kept[len(kept)-1].To
			if !back.After(r.At) || !back.After(r.Until) {
				continue
			}
		}
		kept = append(kept, r)
	}
	return kept
}

// Covers reports whether a backup of that time lies between the restored data and the restore.
func (r Restore) Covers(at time.Time) bool { return at.After(r.To) && !at.After(r.Until) }

// Abandoned reports whether a server's restores have abandoned its backup of that time.
func Abandoned(restores []Restore, at time.Time) bool {
	return slices.ContainsFunc(InEffect(restores), func(r Restore) bool { return r.Covers(at) })
}

// markAbandoned opens the backups that a restore covers: servers may share a directory, and only the master secret tells whose
// a manual backup is.
func (d Directory) markAbandoned(files []File) {
	all, _ := d.Restores() // a recovery reports the unreadable ones
	for i, f := range files {
		if !slices.ContainsFunc(all, func(r Restore) bool { return r.Covers(f.At) }) {
			continue
		}
		fingerprint, _ := f.Fingerprint(context.Background()) // "" for a backup that cannot be read
		foreign := func(r Restore) bool { return fingerprint != "" && r.Fingerprint != "" && r.Fingerprint != fingerprint }
		own := slices.DeleteFunc(slices.Clone(all), foreign)
		files[i].Abandoned = Abandoned(own, f.At)
	}
}

// Fingerprint is that of the master secret which the backup was made under.
func (f File) Fingerprint(ctx context.Context) (fingerprint string, err error) {
	err = store.ReadCopy(ctx, f.Path, func(tx store.Reader) (err error) {
		fingerprint, err = audit.HeadFingerprint(tx)
		return err
	})
	return fingerprint, err
}

// NoteRestore puts the record beside the backups, so that it outlasts the machine if they do.
func (d Directory) NoteRestore(r Restore) error {
	path := filepath.Join(d.Path(), r.At.UTC().Format("restored-20060102T150405.000000Z.json"))
	defer GiveToOwnerOfDir(path)
	return fsync.ReplaceJSON(path, r)
}

// GiveToOwnerOfDir keeps a file that root has written readable for the server.
func GiveToOwnerOfDir(path string) {
	var dir unix.Stat_t
	if os.Geteuid() == 0 && unix.Stat(filepath.Dir(path), &dir) == nil {
		_ = os.Lchown(path, int(dir.Uid), int(dir.Gid)) // a file system without owners
	}
}

// Restores returns the records that can be read, and an error if there are others.
func (d Directory) Restores() (all []Restore, unreadable error) {
	names, _ := fs.Glob(os.DirFS(d.Path()), "restored-*Z.json")
	for _, name := range names {
		var r Restore
		path := filepath.Join(d.Path(), name)
		content, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(content, &r)
		}
		if err != nil {
			unreadable = fmt.Errorf("the record of a restore, %s, cannot be read: %w", path, err)
			continue
		}
		all = append(all, r)
	}
	return all, unreadable
}
