package versions

import (
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/layout"
)

// Refresh is a job whose trash holds old versions.
type Refresh struct {
	Job uuid.UUID
	At  time.Time
}

// Unlogged lists the refreshes since a time that are not among the logged jobs: those that have not committed yet, and those of
// daemons that wrote no logs.
func Unlogged(root *beneath.Root, logged map[string]bool, since time.Time) (list []Refresh, err error) {
	err = root.ReadDir(path.Dir(layout.TrashDir("job")), func(e beneath.Entry) error {
		id, malformed := uuid.Parse(e.Name)
		if malformed != nil || logged[e.Name] {
			return nil
		}
		mark, err := root.Lstat(layout.RefreshMark(e.Name))
		if err != nil { // the trash of an eviction
			return nil
		}
		at := mark.Mtime().UTC()
		if id.Version() == 7 { // unlike an mtime, it survives a copy of the disk
			at = time.Unix(id.Time().UnixTime()).UTC()
		}
		if !at.Before(since) {
			list = append(list, Refresh{Job: id, At: at})
		}
		return nil
	})
	if beneath.IsNotFound(err) {
		err = nil
	}
	return list, err
}

// logsFromTrash makes logs for the refreshes that wrote none. What they added cannot be known.
func logsFromTrash(ctx context.Context, root *beneath.Root, folder string, logged map[string]bool) (logs []*Log, err error) {
	refreshes, err := Unlogged(root, logged, time.Time{})
	if err != nil {
		return nil, err
	}
	for _, refresh := range refreshes {
		l := &Log{Job: refresh.Job.String(), At: refresh.At, Folder: folder}
		err := l.addTrashed(ctx, root, "")
		if err != nil && !beneath.IsNotFound(err) { // a rollback may be removing the trash
			return nil, err
		}
		if len(l.Changes) > 0 {
			slices.SortFunc(l.Changes, func(a, b Change) int { return strings.Compare(a.Path, b.Path) })
			logs = append(logs, l)
		}
	}
	return logs, nil
}

// addTrashed takes a version for that of a deleted file unless the folder has its path now. That errs towards keeping it.
func (l *Log) addTrashed(ctx context.Context, root *beneath.Root, below string) error {
	c := Change{Path: below, Kind: Deleted}
	st, err := root.Lstat(l.Trashed(c))
	switch {
	case beneath.IsNotFound(err):
		return nil
	case err != nil:
		return err
	case st.Mode.IsDir():
		return root.ReadDir(l.Trashed(c), func(e beneath.Entry) error {
			if err := ctx.Err(); err != nil {
				return err
			}
			return l.addTrashed(ctx, root, path.Join(below, e.Name))
		})
	}
	if now, err := root.Lstat(path.Join(l.Folder, below)); err == nil && !now.Mode.IsDir() {
		c.Kind = Replaced
	}
	l.Changes = append(l.Changes, c)
	return nil
}
