package plain

import (
	"context"
	"path"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/versions"
)

// recallOriginal makes a folder as of a time that of archive.AsOriginal.
func (b *Backend) recallOriginal(ctx context.Context, r *resource) error {
	if r.torrent != nil || r.problem != nil {
		return nil
	}
	root := b.o.Roots[r.root].Dir
	origins, err := versions.Origins(root)
	if err != nil {
		return err
	}
	var origin *archivepb.FolderOrigin
	if i := slices.IndexFunc(origins, func(o *archivepb.FolderOrigin) bool { return o.GetPath() == r.top() }); i >= 0 {
		origin = origins[i]
	}
	if r.asOf.Equal(archive.Latest) && !archive.IsEmptied(archive.AbsenceAt(origin, r.asOf)) { // it then needs no log, which may be damaged
		return nil
	}
	logs, err := versions.History(ctx, root, r.top())
	if err != nil {
		return err
	}
	versions.EndRefilled(origin, logs)
	if a := archive.AbsenceAt(origin, r.asOf); archive.IsEmptied(a) {
		r.emptied = a.GetDirectories()
	}
	if name := versions.NameAt(logs, r.asOf); name != "" && name != r.name {
		r.name, r.storedAs = name, r.name
	}
	return nil
}

// readEmptied fills a snapshot with the directories that an emptied folder had left.
func (s *snapshot) readEmptied() {
	s.lineage, s.former = &lineage{}, map[string]*versions.Attributes{}
	for _, d := range s.res.emptied {
		o := d.GetOwnership()
		was := versions.Attributes{Mode: o.GetMode(), UID: o.GetUid(), GID: o.GetGid(), Mtime: d.GetMtime().AsTime()}
		s.enterDirectory(path.Join(s.res.name, d.GetPath()), was)
	}
	s.others = byPath(s.others)
}
