package backups

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/route"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/hours"
)

// probePatience is how long a new route gets to exchange the daemons' keys.
const probePatience = 20 * time.Second

// passage is how one daemon reaches another. The zero value leads to the daemon itself.
type passage struct {
	routeID string
	hours   hours.Hours
}

// passageOf creates a route with streams if there is none. It need not be ready: a probe writes a file, which a full disk refuses.
func (s *Service) passageOf(ctx context.Context, from, to *batch.Machine) (passage, error) {
	if from.No == to.No {
		return passage{}, nil
	}
	id, _, err := s.o.Routes.Ensure(ctx, route.New{Name: archive.AutoRouteName(from.Name, to.Name), Source: from.ID, Target: to.ID}, true)
	if err != nil {
		return passage{}, err
	}
	v, _, err := s.o.Routes.Show(ctx, id.String())
	changes := s.o.Hub.Watch(archive.RouteKey(v.No))
	defer changes.Stop()
	patient, cancel := context.WithTimeout(ctx, probePatience)
	defer cancel()
	for err == nil {
		v, _, err = s.o.Routes.Show(ctx, id.String())
		hasKeys := v.Message.GetTarget().GetPeer().GetPublicKey() != "" && v.Verdict.State != pb.RouteState_ROUTE_STATE_PROVISIONING
		if hasKeys || v.Failed() || patient.Err() != nil {
			break
		}
		select {
		case <-changes.C():
		case <-patient.Done():
		}
	}
	return passage{id.String(), v.Hours()}, err
}

// passageOfBackup creates no route between daemons that have none, since a user may have declined that.
func (s *Service) passageOfBackup(ctx context.Context, b *Backup) (passage, error) {
	all, err := s.o.Routes.List(ctx, false)
	if err != nil {
		return passage{}, err
	}
	isOurs := func(v route.View) bool { return v.Source.Ref.No == b.From.No && v.Target.Ref.No == b.To.No }
	if !slices.ContainsFunc(all, isOurs) {
		return passage{}, fault.New(fault.Conflict, "no route leads from %s to %s; `%s` creates one", b.From.Name, b.To.Name, b.policyCommand("routes"))
	}
	return s.passageOf(ctx, b.From, b.To)
}
