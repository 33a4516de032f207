package history

import (
	"time"

	"google.golang.org/protobuf/proto"

	pb "signalbox/appliance/archive/archivepb"
)

// ElementBytes is about what the names of an element's fields take in a frame.
const ElementBytes = 64

// Query responds with a page whose elements have at most room bytes.
func (h *History) Query(q *pb.BackupQuery, room int) (*pb.BackupResponse, error) {
	if q.GetTopic() == pb.BackupTopic_BACKUP_TOPIC_SNAPSHOTS {
		r := &pb.BackupResponse{Total: uint64(len(h.Snapshots))}
		for _, s := range h.Snapshots {
			r.Snapshots = append(r.Snapshots, Info(s.Snapshot))
		}
		r.Snapshots = page(r.Snapshots, q.GetOffset(), room)
		return r, nil
	}
	var asOf time.Time
	if q.GetAsOf() != nil {
		asOf = q.GetAsOf().AsTime()
	}
	found, err := h.Find(q.GetPath(), asOf)
	if err != nil {
		return nil, err
	}
	if q.GetTopic() == pb.BackupTopic_BACKUP_TOPIC_VERSIONS {
		return h.versions(found[0].Path, q.GetOffset(), room)
	}
	r := &pb.BackupResponse{Path: found[0].Path}
	for _, f := range found {
		info := Info(f.Snapshot)
		if info.TreeSha256 = f.Root.String(); f.Path == "" {
			info.TreeSha256 = f.Tree.String() // a restore of the whole directory does not undo its evictions
		}
		r.Snapshots = append(r.Snapshots, info)
	}
	return r, nil
}

// page has at least one element if any is left.
func page[M proto.Message](all []M, offset uint64, room int) []M {
	all = all[min(offset, uint64(len(all))):]
	for i, m := range all {
		if room -= proto.Size(m) + ElementBytes; room < 0 {
			return all[:max(i, 1)]
		}
	}
	return all
}
