package api

import (
	"github.com/google/uuid"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/transport/api/shape"
)

// awaitRoute is ensureRoute with a wait for the probe. If the route does not work, the preview says why. links: the
// files could arrive as hard links. Otherwise they are linked into the outbox, which a full disk allows too.
func (a *API) awaitRoute(c *call, source, target *batch.Machine) (id uuid.UUID, links bool, err error) {
	if id, _, err = a.ensureRoute(c, source, target); err != nil {
		return id, false, err
	}
	detail, err := a.routeDetail(c, id.String(), probePatience)
	return id, detail.Way == nil || *detail.Way == archive.Word(pb.RouteWay_ROUTE_WAY_SHARED_DIRECTORY), err
}

func (a *API) planSourceRestore(c *call, in shape.SourceRestoreRequest) (out shape.SourceRestore, err error) {
	r, err := a.Archive.Policies.Restoration(c.Context(), c.PathValue("id"), in.To.ID())
	if err != nil {
		return out, err
	}
	out = shape.SourceRestore{To: *showMachine(r.Target), Unavailable: texts(r.Unavailable), Unknown: texts(r.Unknown),
		Batches: []shape.Shipment{}, Restores: []shape.NewRestore{}}
	for _, q := range r.Restores {
		out.Restores = append(out.Restores, shape.NewRestore{Path: q.Path, AsOf: shape.At(q.AsOf), To: shape.UUID(q.To.String()), AddOnly: q.AddOnly})
	}
	for _, s := range r.From {
		_, links, err := a.awaitRoute(c, s.Daemon, r.Target)
		if err != nil {
			return out, err
		}
		out.Batches = append(out.Batches, shape.Shipment{From: *showMachine(s.Daemon), Root: s.Root, Resources: s.Resources,
			Gaps: texts(s.Gaps), MayLink: links})
	}
	return out, nil
}
