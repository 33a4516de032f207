package backups

import (
	"cmp"
	"slices"
	"time"

	"golang.org/x/text/unicode/norm"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/migrate"
)

// listBackups lists those of one root, or of all that are there.
func (c *call) listBackups() (*pb.BackupResponse, error) {
	ids, r := []string{c.q.GetRootId()}, &pb.BackupResponse{}
	if ids[0] == "" {
		ids = c.o.Roots.ContentRoots()
	}
	for _, id := range ids {
		root, err := c.open(id)
		if err != nil {
			return nil, err
		}
		pending, err := migrate.Pending(root)
		if err != nil {
			return nil, err
		}
		if pending {
			r.UnmigratedRootIds = append(r.UnmigratedRootIds, id)
		}
		names, err := snapshot.Names(root)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			r.Backups = append(r.Backups, &pb.StoredBackup{RootId: id, Name: name, Source: readSource(root, name)})
		}
	}
	return r, nil
}

// history is the records of a backup, the oldest first.
type history struct {
	*call
	reader    *snapshot.Reader
	snapshots []*snapshot.Snapshot
	// orphans are the records of deleted files whose snapshots have expired.
	orphans []*snapshot.Snapshot
}

func (c *call) query(q *pb.BackupQuery) (*pb.BackupResponse, error) {
	h := &history{call: c, reader: snapshot.NewReader(c.root, c.q.GetName())}
	defer h.reader.Close()
	records, err := readable(h.reader.Records())
	if err != nil {
		return nil, err
	}
	for _, record := range records {
		if !record.Deleted {
			h.snapshots = append(h.snapshots, record)
		} else if h.numbered(record.Parent) == nil {
			h.orphans = append(h.orphans, record)
		}
	}
	if q.GetTopic() == pb.BackupTopic_BACKUP_TOPIC_SNAPSHOTS {
		r := &pb.BackupResponse{Total: uint64(len(h.snapshots))}
		for _, s := range h.snapshots {
			r.Snapshots = append(r.Snapshots, infoOf(s))
		}
		r.Snapshots = page(r.Snapshots, q.GetOffset(), c.room)
		return r, nil
	}
	path, err := h.spelling(q.GetPath())
	if err != nil {
		return nil, err
	}
	if q.GetTopic() == pb.BackupTopic_BACKUP_TOPIC_VERSIONS {
		return h.versions(path, q.GetOffset())
	}
	r := &pb.BackupResponse{Path: path}
	if q.GetAsOf() == nil {
		r.Snapshots, err = h.latest(path)
	} else {
		r.Snapshots, err = h.asOf(path, q.GetAsOf().AsTime())
	}
	return r, err
}

// page has at least one element if any is left.
func page[M proto.Message](all []M, offset uint64, room int) []M {
	all = all[min(offset, uint64(len(all))):]
	for i, m := range all {
		if room -= proto.Size(m) + elementBytes; room < 0 {
			return all[:max(i, 1)]
		}
	}
	return all
}

// elementBytes is about what the names of an element's fields take in a frame.
const elementBytes = 64

func (h *history) numbered(n uint64) *snapshot.Snapshot {
	i, found := slices.BinarySearchFunc(h.snapshots, n, func(s *snapshot.Snapshot, n uint64) int { return cmp.Compare(s.Number, n) })
	if !found {
		return nil
	}
	return h.snapshots[i]
}

// spelling finds a typed path however its accents are composed. ErrNoPath: no record has it.
func (h *history) spelling(typed string) (string, error) {
	for _, path := range slices.Compact([]string{typed, norm.NFC.String(typed), norm.NFD.String(typed)}) {
		if info, err := h.lastWith(path); info != nil || err != nil {
			return path, err
		}
	}
	return "", snapshot.ErrNoPath
}

// in describes a record by the tree in which it has a path. It is nil if there is none. A named folder is as the plain copy shows it,
// because each of its evictions has only a part.
func (h *history) in(record *snapshot.Snapshot, path string) (*pb.SnapshotInfo, *snapshot.Entry, error) {
	info, e, err := h.inOneTree(record, path)
	if e == nil || e.Kind != snapshot.Directory || path == "" || len(record.Evictions) == 0 {
		return info, e, err
	}
	if tree, err := h.reader.WithEvicted(h.ctx, record); err == nil { // otherwise the readable part still restores, and runs report the rest
		if shown, _ := h.entry(tree, path); shown != nil && shown.Kind == snapshot.Directory {
			info.TreeSha256, e = tree.String(), shown
		}
	}
	return info, e, nil
}

func (h *history) inOneTree(record *snapshot.Snapshot, path string) (*pb.SnapshotInfo, *snapshot.Entry, error) {
	trees := []snapshot.Hash{record.Tree}
	for _, e := range slices.Backward(record.Evictions) {
		trees = append(trees, e.Tree)
	}
	for _, tree := range trees {
		if e, err := h.entry(tree, path); err != nil {
			return nil, nil, err
		} else if e != nil {
			info := infoOf(record)
			info.TreeSha256 = tree.String()
			return info, e, nil
		}
	}
	return nil, nil, nil
}

// entry also has one for the directory itself.
func (h *history) entry(tree snapshot.Hash, path string) (*snapshot.Entry, error) {
	if path == "" {
		return &snapshot.Entry{Kind: snapshot.Directory, Hash: tree}, nil
	}
	return h.reader.Lookup(h.ctx, tree, path)
}

// lastWith is nil if no record has the path.
func (h *history) lastWith(path string) (*pb.SnapshotInfo, error) {
	for _, record := range slices.Backward(slices.Concat(h.orphans, h.snapshots)) {
		if info, _, err := h.in(record, path); info != nil || err != nil {
			return info, err
		}
	}
	return nil, nil
}

// latest returns two snapshots if a large change has touched the path: the pinned one, and the newest.
func (h *history) latest(path string) ([]*pb.SnapshotInfo, error) {
	last, err := h.lastWith(path)
	if err != nil || len(h.snapshots) == 0 {
		return []*pb.SnapshotInfo{last}, err
	}
	newest := h.snapshots[len(h.snapshots)-1]
	pinned := h.numbered(newest.Pinned)
	if pinned == nil {
		return []*pb.SnapshotInfo{last}, nil
	}
	before, was, err := h.in(pinned, path)
	if err != nil || before == nil {
		return []*pb.SnapshotInfo{last}, err
	}
	after, is, err := h.in(newest, path)
	switch {
	case after == nil || newest.Files == 0:
		return []*pb.SnapshotInfo{before}, err
	case was.Hash == is.Hash && was.Target == is.Target:
		return []*pb.SnapshotInfo{after}, nil
	}
	return []*pb.SnapshotInfo{before, after}, nil
}

func (h *history) asOf(path string, at time.Time) ([]*pb.SnapshotInfo, error) {
	var records []*snapshot.Snapshot
	for _, s := range slices.Backward(h.snapshots) {
		if !s.Time.After(at) {
			records = append(records, s)
			break
		}
	}
	isTooEarly := len(records) == 0
	for _, record := range h.orphans {
		if record.Time.After(at) && path != "" {
			records = append(records, record)
		}
	}
	for _, record := range records {
		if info, _, err := h.in(record, path); info != nil || err != nil {
			return []*pb.SnapshotInfo{info}, err
		}
	}
	if isTooEarly && len(h.snapshots) > 0 {
		return nil, backend.Fail("NOT_FOUND", "the oldest snapshot is later").With(archive.DetailOldest, h.snapshots[0].Time.Format(time.RFC3339Nano))
	}
	return nil, backend.Fail("NOT_FOUND", "it did not exist at that time").With(archive.DetailOldest, "")
}
