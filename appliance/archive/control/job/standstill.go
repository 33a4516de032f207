package job

import (
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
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
	h, noWay, err := e.o.Routes.Carries(tx, l.RouteNo)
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
