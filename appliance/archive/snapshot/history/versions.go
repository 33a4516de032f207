package history

import (
	"cmp"
	"path"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/snapshot"
)

// versions lists the contents that the files at or below a path have lost from one snapshot to the next.
func (h *History) versions(dir string, offset uint64, room int) (*pb.BackupResponse, error) {
	var all []*pb.OldVersion
	add := func(was snapshot.Hash, next *Record, is snapshot.Hash) error {
		found, err := h.retired(dir, was, is)
		for _, v := range found {
			v.RetiredAt = timestamppb.New(next.Time)
		}
		all = append(all, found...)
		return err
	}
	for _, record := range h.orphans {
		if err := add(record.Tree, record, snapshot.Hash{}); err != nil {
			return nil, err
		}
	}
	for i := 1; i < len(h.Snapshots); i++ {
		if err := add(h.Snapshots[i-1].Tree, h.Snapshots[i], h.Snapshots[i].Tree); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(all, func(a, b *pb.OldVersion) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), b.RetiredAt.AsTime().Compare(a.RetiredAt.AsTime()))
	})
	r := &pb.BackupResponse{Versions: page(all, offset, room), Total: uint64(len(all))}
	for _, v := range all {
		r.TotalBytes += v.Bytes
	}
	return r, nil
}

// retired compares two trees at a path. A file that was only renamed there is no old version.
func (h *History) retired(dir string, before, after snapshot.Hash) (found []*pb.OldVersion, err error) {
	was, err := h.entry(before, dir)
	if err != nil || was == nil {
		return nil, err
	}
	is, err := h.entry(after, dir)
	if err != nil {
		return nil, err
	}
	renamed := map[string]bool{}
	visit := func(c snapshot.Change) error {
		if c.RenamedFrom != "" {
			renamed[path.Join(dir, c.RenamedFrom)] = true
		}
		if c.Was != nil && c.Was.Kind != snapshot.Directory && (c.Is == nil || c.Is.Hash != c.Was.Hash || c.Is.Target != c.Was.Target) {
			v := &pb.OldVersion{Path: path.Join(dir, c.Path), Bytes: uint64(c.Was.Size), Deleted: c.Is == nil || c.Is.Kind == snapshot.Directory}
			if mtime := timestamppb.New(c.Was.Mtime()); mtime.IsValid() {
				v.Mtime = mtime
			}
			found = append(found, v)
		}
		return nil
	}
	switch {
	case was.Kind != snapshot.Directory:
		err = visit(snapshot.Change{Was: was, Is: is})
	case is != nil && is.Kind == snapshot.Directory:
		err = h.Reader.Diff(h.ctx, was.Hash, is.Hash, visit)
	default:
		err = h.Reader.Diff(h.ctx, was.Hash, snapshot.Hash{}, visit)
	}
	return slices.DeleteFunc(found, func(v *pb.OldVersion) bool { return v.Deleted && renamed[v.Path] }), err
}
