package job

import (
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/term"
	"signalbox/store"
)

// Standstill is why a daemon holds a TRANSFER: outside the route's hours, or while no way works. The step stays open meanwhile,
// so the job's state does not show it.
type Standstill struct {
	Reason string // "route_hours" or "route_not_ready"
	Detail string
	Until  time.Time // when the hours open; zero for the other reason
	hours  string
}

func (l *Listed) transfers() bool {
	return (l.State == stateRunning || l.State == stateStalled) && l.Step == pb.JobStep_JOB_STEP_TRANSFER && l.RouteNo != 0
}

func (e *Engine) standstill(tx store.Reader, l *Listed) (*Standstill, error) {
	if !l.transfers() {
		return nil, nil
	}
	h, noWay, err := e.routes.Carries(tx, l.RouteNo)
	switch now := tx.Now(); {
	case err != nil:
		return nil, err
	case !h.Open(now):
		return &Standstill{Reason: "route_hours", Detail: "the route transfers " + h.String(), Until: h.NextOpen(now), hours: h.String()}, nil
	case noWay != "":
		return &Standstill{Reason: "route_not_ready", Detail: noWay}, nil
	}
	return nil, nil
}

// standing returns the numbers of the jobs at a standstill, if the filter asks for those that wait.
func (e *Engine) standing(tx store.Reader, f Filter, before int64) (numbers []int64, err error) {
	if f.Open || !slices.Contains(f.States, stateWaiting) {
		return nil, nil
	}
	jobs, err := jobsAtWork(tx, before)
	if err != nil {
		return nil, err
	}
	for _, j := range jobs {
		l, err := e.listed(tx, j)
		if err != nil {
			return nil, err
		}
		if l.Standstill != nil {
			numbers = append(numbers, j.No)
		}
	}
	return numbers, nil
}

// explainRoute tells what the route of a TRANSFER keeps it from.
func (jt *jobTx) explainRoute(x *telling, d Detail) error {
	if !d.transfers() || heldBack(d) != nil {
		return nil
	}
	if s := d.Standstill; s != nil && !s.Until.IsZero() {
		x.Summary, x.waitsFor = term.Say("The job waits for the hours of its route."), "time"
		x.say("The route transfers %s; it opens %s. What has arrived is kept.", s.hours, archive.TimePart(s.Until, jt.rtx.Now()))
		x.NextAction = jt.does("Nothing: it continues automatically. To continue now: %s.",
			"routes set", jt.routeID(d), "--hours always").As(term.CodeNothing)
		return nil
	} else if s != nil {
		x.Summary, x.waitsFor = term.Say("The job waits until a transport of its route works."), "the route"
		x.NextAction = jt.does("Start the source if it is offline, or fix one of the transports; the job continues automatically. To "+
			"check now: %s.", "routes test", jt.routeID(d))
	}
	ready, why, err := jt.e.routes.Ready(jt.rtx, d.RouteNo)
	if err == nil && !ready {
		x.say("Its route is not ready: %s. What has arrived is kept.", why)
	}
	return err
}
