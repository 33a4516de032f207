package route_test

import (
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/route"
)

const (
	dials   = pb.RouteWay_ROUTE_WAY_TARGET_DIALS
	relayed = pb.RouteWay_ROUTE_WAY_RELAYED
)

func (d *daemon) upgrade() {
	for _, c := range []string{archive.CapRouteAutomatic, archive.CapRouteDirect, archive.CapRouteRelayed} {
		d.r.exec(`INSERT INTO daemon_capabilities (daemon_no, name) VALUES (?, ?)`, d.link.Daemon.No, c)
	}
}

func (r *rig) createAny(change func(*route.New)) *pb.Route {
	r.t.Helper()
	n := r.request()
	n.Kind = pb.RouteKind_ROUTE_KIND_UNSPECIFIED
	change(&n)
	id, err := r.routes.Create(ctx, n)
	if err != nil {
		r.t.Fatal(err)
	}
	r.id, r.no = id, r.count(`SELECT route_no FROM archive_routes WHERE id = ?`, id)
	return r.view().Message
}

// report is READY with the daemon's key, and at the target with the ways.
func (d *daemon) report(c *pb.Command, key string, ways ...*pb.WayResult) {
	d.r.t.Helper()
	u := d.next(c, pb.RouteState_ROUTE_STATE_READY)
	u.Probe.PublicKey, u.Probe.Addresses, u.Probe.Ways = key, []string{d.name + ":7701"}, ways
	d.send(u)
}

var bothWork = []*pb.WayResult{{Way: dials, Works: true, Worked: true}, {Way: relayed, Works: true, Worked: true}}

// introduced answers until neither daemon is asked any more, and returns their last commands.
func (r *rig) introduced(sourceKey, targetKey string) (s, t *pb.Command) {
	r.t.Helper()
	for range 10 {
		atSource, atTarget := r.s.take(), r.t_.take()
		if len(atSource)+len(atTarget) == 0 {
			return s, t
		}
		for _, s = range atSource {
			r.s.report(s, sourceKey)
		}
		for _, t = range atTarget {
			r.t_.report(t, targetKey, bothWork...)
		}
	}
	r.t.Fatal("the daemons are asked without end")
	return nil, nil
}

func madeWithWays(t *testing.T) (r *rig, s, target *pb.Command) {
	r = newRig(t)
	r.s.upgrade()
	r.t_.upgrade()
	r.createAny(func(*route.New) {})
	s, target = r.introduced("s1", "t1")
	return r, s, target
}

func TestKindThatIsNotNamed(t *testing.T) {
	const shared, automatic = pb.RouteKind_ROUTE_KIND_SHARED_DIRECTORY, pb.RouteKind_ROUTE_KIND_AUTOMATIC
	r := newRig(t)
	r.s.upgrade()
	r.t_.upgrade()
	if m := r.createAny(func(n *route.New) { n.Name, n.SharedMarker = "with a marker", "nfs" }); m.Kind != shared {
		t.Error(m)
	}
	if m := r.createAny(func(*route.New) {}); m.Kind != automatic || len(m.Ways) != 4 || slices.Contains(m.Ways, pb.RouteWay_ROUTE_WAY_RSYNC_SSH) {
		t.Error(m)
	}
}

func TestKeysAreHandedOut(t *testing.T) {
	r, s, target := madeWithWays(t)
	know := func(sourceKey, targetKey string) {
		t.Helper()
		for _, c := range []*pb.Command{s, target} {
			m := c.GetUpdateRoute().GetRoute()
			if m.GetSource().GetPeer().GetPublicKey() != sourceKey || m.GetTarget().GetPeer().GetPublicKey() != targetKey ||
				!slices.Equal(m.GetSource().GetPeer().GetAddresses(), []string{"seedbox:7701"}) {
				t.Errorf("a daemon has %v", m)
			}
		}
		if v := r.view(); v.Way() != dials || v.OutOfOrder() || r.alert != "" {
			t.Errorf("%+v; alert %q", v.Verdict, r.alert)
		}
	}
	know("s1", "t1")
	r.s.report(s, "s2")
	s, target = r.introduced("s2", "t1")
	know("s2", "t1")
	r.t_.report(target, "t2")
	s, target = r.introduced("s2", "t2")
	know("s2", "t2")
}

func TestChangesReachBothSides(t *testing.T) {
	r, before, _ := madeWithWays(t)
	set := func(c route.Change) {
		t.Helper()
		if err := r.routes.Set(ctx, r.id, c); err != nil {
			t.Fatal(err)
		}
	}
	// The second comes while the first is on its way, and the source reports on the command before meanwhile.
	set(route.Change{Bandwidth: new(uint64(1 << 20))})
	set(route.Change{Hours: new("22:00-06:00")})
	r.s.report(before, "s1")
	first := r.s.one()
	r.t_.none()
	r.wantState(pb.RouteState_ROUTE_STATE_PROVISIONING, "has not confirmed")
	r.s.report(first, "s1")
	s, target := r.introduced("s1", "t1")
	for _, c := range []*pb.Command{s, target} {
		if o := c.GetUpdateRoute().GetRoute().GetOptions(); o.GetBandwidthBytesPerSecond() != 1<<20 || o.GetSchedule() != "22:00-06:00" {
			t.Errorf("a daemon has %v", o)
		}
	}

	// Hours count by the target's clock.
	u := r.t_.next(target, pb.RouteState_ROUTE_STATE_READY)
	u.Probe.Ways, u.Probe.UtcOffset = bothWork, "+11:00"
	r.t_.send(u)
	if v := r.view(); !v.Verdict.Ready || !v.Hours().Open(begin) || v.OutOfOrder() {
		t.Errorf("at 23:00 of the target: %+v, %s", v.Verdict, v.Hours())
	}
}

func TestFallenBack(t *testing.T) {
	r, _, target := madeWithWays(t)
	r.t_.report(target, "t1", &pb.WayResult{Way: dials, Worked: true, Reason: "refused"}, bothWork[1])
	if v := r.view(); v.Way() != relayed || !strings.HasSuffix(v.FallenBack(), `to "relayed": refused`) || v.OutOfOrder() {
		t.Errorf("%s, %q", v.Way(), v.FallenBack())
	}
	r.t_.report(target, "t1", &pb.WayResult{Way: dials, Reason: "refused"}, bothWork[1])
	if v := r.view(); v.Way() != relayed || v.FallenBack() != "" {
		t.Errorf("a way that never worked: %s, %q", v.Way(), v.FallenBack())
	}
}
