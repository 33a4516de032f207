package job

import (
	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

// explainRoute tells of a TRANSFER that its daemon has taken and holds: outside the route's hours, or while no way works. The step
// stays open meanwhile, so the job's state does not show it.
func (jt *jobTx) explainRoute(x *Explanation, say func(string, ...any), d Detail) error {
	j, now := &jt.row, jt.rtx.Now()
	if j.State != stateRunning && j.State != stateStalled || d.Step != pb.JobStep_JOB_STEP_TRANSFER || j.RouteNo == 0 || heldBack(d) != nil {
		return nil
	}
	h, err := jt.e.routes.Hours(jt.rtx, j.RouteNo)
	if err != nil {
		return err
	}
	if !h.Open(now) {
		x.Summary, x.WaitsFor = "The job waits for the hours of its route.", "time"
		say("The route carries %s; it opens %s. What has arrived is kept.", h, archive.TimeText(h.NextOpen(now), now))
		x.NextAction = jt.does("Nothing: it goes on by itself. To have it go on now: %s.", "routes set", jt.routeID(d), "--hours always")
		return nil
	}
	ready, why, err := jt.e.routes.Ready(jt.rtx, j.RouteNo)
	if err == nil && !ready {
		say("Its route is not ready: %s. What has arrived is kept.", why)
	}
	return err
}
