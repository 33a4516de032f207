package route

import (
	"cmp"
	"fmt"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// Facts are what readiness is judged from.
type Facts struct {
	Kind     pb.RouteKind
	Broken   bool
	Error    *pb.ErrorDetail // why it is broken
	Removing bool
	Source   SideFacts
	Target   SideFacts
}

// SideFacts is what is known about one side of a route.
type SideFacts struct {
	Daemon string // its name
	Online bool
	// Side is nil until the daemon was asked.
	Side *Side
}

// Verdict is what a route is good for now.
type Verdict struct {
	State pb.RouteState
	Ready bool
	// Why says in plain words what keeps the route from being ready, one sentence a reason; empty when it is ready.
	Why []string
	// Error is the first reason that a daemon reported, or that control found; may be nil.
	Error *pb.ErrorDetail
}

// Judge computes the readiness of a route (archive 6.3). It looks at nothing but the facts.
func Judge(f Facts) Verdict {
	v := Verdict{State: pb.RouteState_ROUTE_STATE_READY, Error: f.Error}
	if f.Removing {
		v.State = pb.RouteState_ROUTE_STATE_REMOVED
		v.Why = []string{"the route is removed"}
		for _, s := range []SideFacts{f.Source, f.Target} {
			if s.Side != nil && s.Side.State != pb.RouteState_ROUTE_STATE_REMOVED {
				v.State = pb.RouteState_ROUTE_STATE_REMOVING
				v.Why = append(v.Why, fmt.Sprintf("daemon %s has not removed its side yet", s.Daemon))
			}
		}
		return v
	}
	if f.Broken {
		v.worse(pb.RouteState_ROUTE_STATE_FAILED, f.Error, "%s; create the route again", cmp.Or(f.Error.GetMessage(), "the histories of the route disagree"))
	}
	v.side(f.Source, source)
	if t := f.Target.Side; archive.Ways(f.Kind) != nil && !f.Source.Online && f.Target.Online && t != nil && t.findsNoWay() {
		return v // as it must while the source is offline, which is no fault of the route
	}
	v.side(f.Target, target)
	if k, ok := kinds[f.Kind]; !ok {
		v.worse(pb.RouteState_ROUTE_STATE_FAILED, nil, "routes of kind %s are not offered", kindName(f.Kind))
	} else if len(v.Why) == 0 {
		if why := k.cross(f.Source.Side, f.Target.Side); why != "" {
			v.worse(pb.RouteState_ROUTE_STATE_FAILED, nil, "%s", why)
		}
	}
	v.Ready = len(v.Why) == 0
	return v
}

// Failed reports a route that does not recover by itself.
func (r *Route) Failed() bool { return r.State == pb.RouteState_ROUTE_STATE_FAILED }

// OutOfOrder reports whether the route has failed, or a daemon finds that it does not work. An offline daemon is no fault of
// the route, and a quarantine ends by itself or in a failure.
func (r *Route) OutOfOrder() bool {
	// The error decides, not DEGRADED: that state is hidden while the other side has not probed.
	return r.Failed() || r.RemovedAt.IsZero() && r.Error != nil && r.Error.GetCode() != pb.ErrorCode_ERROR_CODE_ROUTE_GAP
}

// rank orders states by how much they say: a failure hides a probe that is under way.
var rank = map[pb.RouteState]int{pb.RouteState_ROUTE_STATE_READY: 0, pb.RouteState_ROUTE_STATE_DEGRADED: 1,
	pb.RouteState_ROUTE_STATE_PROBING: 2, pb.RouteState_ROUTE_STATE_PROVISIONING: 3, pb.RouteState_ROUTE_STATE_FAILED: 4}

func (v *Verdict) worse(state pb.RouteState, detail *pb.ErrorDetail, format string, args ...any) {
	if rank[state] > rank[v.State] {
		v.State = state
	}
	if v.Error == nil {
		v.Error = detail
	}
	v.Why = append(v.Why, fmt.Sprintf(format, args...))
}

// side applies the conditions 1, 2, 3 and 5 to one side.
func (v *Verdict) side(f SideFacts, role pb.ParticipantRole) {
	who := fmt.Sprintf("%s %s", roleName(role), f.Daemon)
	if !f.Online {
		v.worse(pb.RouteState_ROUTE_STATE_DEGRADED, nil, "%s is offline", who)
	}
	s := f.Side
	switch {
	case s == nil, s.unasked():
		v.worse(pb.RouteState_ROUTE_STATE_PROVISIONING, nil, "%s has not been asked yet: the source's probe comes first", who)
		if s == nil || !s.Quarantined {
			return
		}
	case s.refused():
		v.worse(pb.RouteState_ROUTE_STATE_FAILED, s.Error, "%s rejected the route: %s", who, s.Error.GetMessage())
	case !s.Accepted:
		v.worse(pb.RouteState_ROUTE_STATE_PROVISIONING, nil, "%s has not confirmed the route yet", who)
	}
	if s.Quarantined {
		v.worse(pb.RouteState_ROUTE_STATE_DEGRADED, &pb.ErrorDetail{Code: pb.ErrorCode_ERROR_CODE_ROUTE_GAP,
			Message: s.Quarantine}, "the updates of %s are in quarantine until its history is compared: %s", who, s.Quarantine)
	}
	fresh := s.LastSequence > s.FreshAfter
	switch {
	case !s.Accepted, s.unasked():
	case !fresh:
		v.worse(pb.RouteState_ROUTE_STATE_PROBING, nil, "%s has not reported on the latest probe yet", who)
	case s.State == pb.RouteState_ROUTE_STATE_FAILED, s.State == pb.RouteState_ROUTE_STATE_DEGRADED:
		v.worse(s.State, s.Error, "%s reports %s: %s", who, stateName(s.State), cmp.Or(s.Error.GetMessage(), "no reason given"))
	case s.State == pb.RouteState_ROUTE_STATE_REMOVING, s.State == pb.RouteState_ROUTE_STATE_REMOVED:
		v.worse(pb.RouteState_ROUTE_STATE_FAILED, nil, "%s has removed its side", who)
	case s.State != pb.RouteState_ROUTE_STATE_READY:
		v.worse(pb.RouteState_ROUTE_STATE_PROBING, nil, "%s is still %s", who, stateName(s.State))
	}
}

func roleName(r pb.ParticipantRole) string {
	if r == source {
		return "the source"
	}
	return "the target"
}

func stateName(s pb.RouteState) string { return strings.TrimPrefix(s.String(), "ROUTE_STATE_") }

func kindName(k pb.RouteKind) string { return strings.TrimPrefix(k.String(), "ROUTE_KIND_") }
