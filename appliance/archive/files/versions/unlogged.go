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

// unlogged makes logs for the refreshes that wrote none, from their trash. What they added cannot be known.
func unlogged(ctx context.Context, root *beneath.Root, folder string, logged map[string]bool) (logs []*Log, err error) {
	err = root.ReadDir(path.Dir(layout.TrashDir("job")), func(e beneath.Entry) error {
		id, malformed := uuid.Parse(e.Name)
		if malformed != nil || logged[e.Name] {
			return nil
		}
		mark, err := root.Lstat(layout.RefreshMark(e.Name))
		if err != nil { // the trash of an eviction
			return nil
		}
		l := &Log{Job: e.Name, At: mark.Mtime().UTC(), Folder: folder}
		if id.Version() == 7 { // unlike an mtime, it survives a copy of the disk
			l.At = time.Unix(id.Time().UnixTime()).UTC()
		}
		if err := l.addTrashed(ctx, root, ""); err != nil || len(l.Changes) == 0 {
			return err
		}
		slices.SortFunc(l.Changes, func(a, b Change) int { return strings.Compare(a.Path, b.Path) })
		logs = append(logs, l)
		return nil
	})
	if beneath.IsNotFound(err) {
		err = nil
	}
	return logs, err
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
