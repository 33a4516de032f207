package route

import (
	"context"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// RelaySide returns the daemon's side of a route that control relays (archive 6.6); NotFound when it has none.
func (r *Routes) RelaySide(ctx context.Context, daemonID, routeID uuid.UUID) (side pb.ParticipantRole, err error) {
	err = r.store.View(ctx, func(tx store.Reader) error {
		row, ok, err := ByID(tx, routeID)
		if err != nil {
			return err
		}
		kind := row.Message.GetKind()
		if ok && row.RemovedAt.IsZero() && (kind == pb.RouteKind_ROUTE_KIND_RELAYED || kind == pb.RouteKind_ROUTE_KIND_AUTOMATIC) {
			switch daemonID {
			case row.Source.Ref.ID:
				side = source
				return nil
			case row.Target.Ref.ID:
				side = target
				return nil
			}
		}
		return fault.New(fault.NotFound, "the server relays no such route for this daemon")
	})
	return side, err
}
