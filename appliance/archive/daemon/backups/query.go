package backups

import (
	"context"
	"io"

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
	return h.Query(q, c.room)
}

// fetch responds, and then sends as fast as fetchMore is called, so that a download of any size takes little memory.
func (c *call) fetch(q *pb.FetchContents) error {
	h, err := history.Open(c.ctx, c.root, c.q.GetName())
	if err != nil {
		return err
	}
	defer h.Close()
	out, in := io.Pipe()
	c.fetches.Store(c.q.GetCallId(), out)
	defer c.fetches.Delete(c.q.GetCallId())
	context.AfterFunc(c.ctx, func() { out.CloseWithError(context.Cause(c.ctx)) })
	c.respond(&pb.BackupResponse{})
	in.CloseWithError(h.Fetch(q, in))
	<-c.ctx.Done()
	return nil
}

func (c *call) fetchMore(callID string) (*pb.BackupResponse, error) {
	out, isOpen := c.fetches.Load(callID)
	if !isOpen {
		return nil, backend.Fail("TRANSFER_INTERRUPTED", "the download has ended")
	}
	data := make([]byte, c.room)
	n, err := io.ReadFull(out.(io.Reader), data)
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err = nil
	}
	return &pb.BackupResponse{Data: data[:n]}, err
}
