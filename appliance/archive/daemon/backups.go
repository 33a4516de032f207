package daemon

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/copyfile"
)

// Backups takes, reads and restores snapshots.
type Backups interface {
	// Call responds once, and returns when the call has ended. The lists of a response have at most room bytes.
	Call(ctx context.Context, q *pb.BackupRequest, room int, respond func(*pb.BackupResponse))
}

// call starts a call about a backup, or ends one. None outlasts its connection, since the server repeats what it still wants.
func (s *session) call(q *pb.BackupRequest) {
	id := q.GetCallId()
	if cancel, isOpen := s.calls.Load(id); isOpen {
		cancel.(context.CancelFunc)()
		return
	}
	if q.GetOperation() == nil || s.d.o.Backups == nil {
		return
	}
	ctx, cancel := context.WithCancel(s.ctx)
	s.calls.Store(id, cancel)
	s.d.group.Go(func() { // a disk that hangs must not keep the daemon from connecting again
		defer s.calls.Delete(id)
		defer cancel()
		s.d.o.Backups.Call(ctx, q, int(s.limits.GetMaxEnvelopeBytes())/4, func(r *pb.BackupResponse) {
			r.CallId = id
			if err := s.send(ctx, &pb.Envelope{Payload: &pb.Envelope_BackupResponse{BackupResponse: r}}, Bulk, ""); err != nil && ctx.Err() == nil {
				s.end(err)
			}
		})
	})
}

// StreamsOf says how this daemon reaches the source of a route: by which ways, those that work first, and within what limit.
func (d *Daemon) StreamsOf(ctx context.Context, routeID string) (*pb.Route, []pb.RouteWay, *copyfile.Bucket, error) {
	r, side, err := d.Route(ctx, routeID)
	if err != nil {
		return nil, nil, nil, err
	}
	p := d.passageNow(routeKey{id: uuid.MustParse(r.GetRouteId()), side: side})
	p.limit.SetRate(int64(min(r.GetOptions().GetBandwidthBytesPerSecond(), 1<<62)))
	failing := slices.DeleteFunc(slices.Clone(r.GetWays()), func(way pb.RouteWay) bool { return slices.Contains(p.works, way) })
	return r, archive.StreamWays(slices.Concat(p.works, failing)), p.limit, nil
}
