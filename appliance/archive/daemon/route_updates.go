package daemon

import (
	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// routeSnapshots are the answer to a ROUTES query: every side with its history, of which each takes at most so many bytes. What
// is cut is the oldest, all of it acknowledged; the sequence of the first update tells how much.
func routeSnapshots(tx store.Reader, most int) ([]proto.Message, error) {
	rows, err := selectRoutes(tx)
	if err != nil {
		return nil, err
	}
	var out []proto.Message
	for _, r := range rows {
		updates, err := selectRouteUpdates(tx, r.ID, r.Side, 1)
		if err == nil {
			updates, err = newest(updates, r.AckedSequence, most-routeSnapshotFrame)
		}
		if err != nil {
			return nil, err
		}
		out = append(out, &pb.RouteSnapshot{RouteId: r.ID.String(), Side: r.Side, CreationCommandId: r.CreationCommandID.String(),
			LastSequence: r.LastSequence, Updates: updates, State: r.State})
	}
	return out, nil
}

// routeSnapshotFrame is what a RouteSnapshot without updates takes, and more.
const routeSnapshotFrame = 1 << 10

// newest are the last updates that take no more than so many bytes, and all that are not acknowledged.
func newest(list []*pb.RouteUpdate, acked uint64, most int) ([]*pb.RouteUpdate, error) {
	for i := len(list) - 1; i >= 0; i-- {
		n, err := jsonSize(list[i])
		if err != nil {
			return nil, err
		}
		if most -= n; most < 0 && list[i].GetSequence() <= acked {
			return list[i+1:], nil
		}
	}
	return list, nil
}

// sendRouteUpdates sends the updates of a side from the sequence on, and returns the sequence after them.
func (s *session) sendRouteUpdates(side routeKey, from uint64) (next uint64, err error) {
	updates, err := store.Get(s.ctx, s.d.o.Store, func(tx store.Reader) ([]*pb.RouteUpdate, error) {
		return selectRouteUpdates(tx, side.id, side.side, from)
	})
	for i := 0; i < len(updates) && err == nil; i++ {
		from = updates[i].GetSequence() + 1
		err = s.send(s.ctx, &pb.Envelope{Payload: &pb.Envelope_RouteUpdate{RouteUpdate: updates[i]}}, Bulk, "")
	}
	return from, err
}

// routeAck takes in which updates control has stored.
func (s *session) routeAck(a *pb.RouteUpdateAck) error {
	id, err := uuid.Parse(a.GetRouteId())
	if err != nil {
		return nil
	}
	return s.d.update(s.ctx, "daemon.route_ack", func(tx *store.Tx) error {
		row, ok, err := selectRoute(tx, id, a.GetSide())
		if err != nil || !ok || row.CreationCommandID.String() != a.GetCreationCommandId() {
			return err
		}
		through := min(a.GetPersistedThrough(), row.LastSequence)
		if through <= row.AckedSequence {
			return nil
		}
		row.AckedSequence = through
		if err := putRoute(tx, row); err != nil || row.LastSequence <= archive.KeptRouteUpdates {
			return err
		}
		return trimRouteUpdates(tx, id, row.Side, min(through, row.LastSequence-archive.KeptRouteUpdates))
	})
}
