package backups

import (
	"errors"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/snapshot"
	"signalbox/appliance/archive/snapshot/history"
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

func (c *call) query(q *pb.BackupQuery) (*pb.BackupResponse, error) {
	h, err := history.Open(c.ctx, c.root, c.q.GetName())
	if err != nil {
		return nil, err
	}
	defer h.Close()
	r, err := h.Query(q, c.room)
	if e, ok := errors.AsType[*history.TimeError](err); ok {
		return nil, backend.Fail("NOT_FOUND", "%s", e).With(archive.DetailOldest, e.Oldest.Format(time.RFC3339Nano))
	}
	return r, err
}
