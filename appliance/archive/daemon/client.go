package daemon

import (
	"errors"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/loop"
)

const (
	// askClientEvery is the pause between two questions to the torrent client.
	askClientEvery = time.Minute
	// askClientAgain is that after one that it did not answer. A client that restarts is back by then, and nobody is told.
	askClientAgain = 10 * time.Second
)

// watchClient finds out whether the torrent client can be used, also while no job asks. Heartbeats tell control.
func (d *Daemon) watchClient() {
	for failed := false; ; {
		_, err := d.o.Client(d.ctx)
		problem, pause := "", askClientEvery
		if err != nil {
			pause = askClientAgain
			if failed {
				problem = archive.Clip(backend.Detail(err).GetMessage(), valid.MaxDetailValue)
			}
		}
		failed = err != nil
		d.mu.Lock()
		d.clientProblem, d.rootProblem = problem, problem != "" && errors.As(err, new(*beneath.Error))
		d.mu.Unlock()
		if !loop.Sleep(d.ctx, d.o.Clock, pause) {
			return
		}
	}
}

// reportClientBack follows a successful listing. It sends a heartbeat ahead of the answer if the server may still have an alert
// about the torrent client, which would contradict that answer until the next regular one.
func (s *session) reportClientBack() error {
	if s.d.o.Client == nil {
		return nil
	}
	if problem, _ := s.backendProblem(); problem != "" {
		if _, err := s.d.o.Client(s.ctx); err != nil {
			return nil // the alert is still true
		}
		s.d.mu.Lock()
		s.d.clientProblem, s.d.rootProblem = "", false
		s.d.mu.Unlock()
	}
	s.beating.Lock()
	defer s.beating.Unlock()
	if s.reportedUsable {
		return nil
	}
	return s.sendHeartbeat()
}

// backendProblem is what a heartbeat says of the disks or the torrent client, and whether a root is to blame.
func (s *session) backendProblem() (problem string, ofRoot bool) {
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	if s.d.diskProblem != "" {
		return s.d.diskProblem, true
	}
	return s.d.clientProblem, s.d.rootProblem
}
