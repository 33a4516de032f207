package route

import (
	"context"
	"fmt"
	"math"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// arrival is what an update is to the side it belongs to.
type arrival int

const (
	inOrder  arrival = iota + 1 // the next sequence
	repeated                    // identical to a stored one
	conflict                    // same ID or same sequence, other content
	tooHigh                     // above a gap
)

// place decides what an update is (archive 6.4): at is what is stored under its sequence and byID what is stored
// under its ID, nil for nothing.
func place(last uint64, u *pb.RouteUpdate, at, byID *pb.RouteUpdate) arrival {
	switch {
	case at != nil && proto.Equal(at, u):
		return repeated
	case at != nil || byID != nil || u.GetSequence() > math.MaxInt64: // no history is that long
		return conflict
	case u.GetSequence() == last+1:
		return inOrder
	case u.GetSequence()+archive.KeptRouteUpdates <= last:
		return repeated // it was stored, and is not kept any more
	case u.GetSequence() <= last:
		return conflict // the newest up to last are stored, so this cannot be one of them
	}
	return tooHigh
}

// Update takes an update of a daemon's side. The acknowledgement, after COMMIT, names how far the history is stored
// without a gap; nil: the update is not acknowledged.
func (r *Routes) Update(ctx context.Context, link archive.Link, u *pb.RouteUpdate) (*pb.RouteUpdateAck, error) {
	id, err := uuid.Parse(u.GetUpdateId())
	if err != nil {
		return nil, fault.Field("update_id", "is no UUID")
	}
	var ack *pb.RouteUpdateAck
	err = r.store.Update(ctx, "route update", func(tx *store.Tx) error {
		ack = nil
		if err := r.o.Fence(tx, link); err != nil {
			return err
		}
		s, ok, err := toldSide(tx, link.Daemon.No, u.GetRouteId(), u.GetSide())
		if err != nil {
			return err
		}
		if !ok || s.Creation.String() != u.GetCreationCommandId() {
			return r.askUnknown(tx, link.Daemon)
		}
		acked, err := r.arrived(tx, &s, id, u)
		if err != nil {
			return err
		}
		if acked {
			ack = &pb.RouteUpdateAck{RouteId: u.GetRouteId(), Side: u.GetSide(), CreationCommandId: u.GetCreationCommandId(),
				PersistedThrough: s.LastSequence}
		}
		return nil
	})
	return ack, err
}

// askUnknown asks for the routes of a daemon that told of one that control does not know. The answer says what it has.
func (r *Routes) askUnknown(tx *store.Tx, daemon archive.DaemonRef) error {
	asking, err := anyRequestOpen(tx, daemon.No)
	if err != nil || asking {
		return err
	}
	_, err = r.o.Ask(tx, daemon)
	if fault.Is(err, fault.Unavailable) {
		return nil // the update comes again
	}
	return err
}

func (r *Routes) arrived(tx *store.Tx, s *Side, id uuid.UUID, u *pb.RouteUpdate) (acked bool, err error) {
	at, err := updateAt(tx, s, u.GetSequence())
	if err != nil {
		return false, err
	}
	byID, err := updateByID(tx, s, id)
	if err != nil {
		return false, err
	}
	switch place(s.LastSequence, u, at, byID) {
	case repeated:
		return true, nil
	case inOrder:
		if err := insertUpdate(tx, s, id, u); err != nil {
			return false, err
		}
		s.apply(u)
		return true, r.save(tx, s)
	case tooHigh: // it is not kept: the daemon's history has it, and it comes again until it is acknowledged
		return false, r.quarantine(tx, s, fmt.Sprintf("update %d came after update %d", u.GetSequence(), s.LastSequence))
	}
	return false, r.quarantine(tx, s, fmt.Sprintf("update %d came with other content than the stored one", u.GetSequence()))
}

// apply moves the side on by its next update.
func (s *Side) apply(u *pb.RouteUpdate) {
	// A daemon may report on the command before while the latest is on its way (archive 6.7).
	crossed := s.LastSequence == s.FreshAfter && s.Latest != s.Creation && u.GetCommandId() != "" && u.GetCommandId() != s.Latest.String()
	s.LastSequence = u.GetSequence()
	s.State = u.GetState()
	if crossed {
		s.FreshAfter = s.LastSequence
		return
	}
	if s.Accepted || u.GetError() != nil {
		s.Error = u.GetError()
	}
	if u.GetProbe() != nil {
		s.Probe = u.GetProbe()
	}
}

// quarantine keeps the route from being ready until the daemon's history was compared, and asks for it once.
func (r *Routes) quarantine(tx *store.Tx, s *Side, why string) error {
	asking := false
	if s.Quarantined && s.AskedNo != 0 {
		var err error
		if asking, err = requestOpen(tx, s.AskedNo); err != nil {
			return err
		}
	} else if !s.renewed() {
		s.Quarantine = why
	}
	s.Quarantined = true
	if !asking {
		no, err := r.o.Ask(tx, s.Daemon)
		if err != nil && !fault.Is(err, fault.Unavailable) {
			return err
		}
		s.AskedNo, s.AskedAfter = no, s.LastSequence
	}
	row, _, err := routeByNo(tx, s.RouteNo)
	if err == nil && !asking && row.RemovedAt.IsZero() {
		err = r.alert(tx, s.Daemon.No, row.Name, s.Quarantine)
	}
	if err != nil {
		return err
	}
	return r.save(tx, s)
}
