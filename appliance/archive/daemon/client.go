package daemon

import (
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/loop"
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
		d.clientProblem = problem
		d.mu.Unlock()
		if !loop.Sleep(d.ctx, d.o.Clock, pause) {
			return
		}
	}
}

// backendProblem is what a heartbeat says of the torrent client.
func (s *session) backendProblem() string {
	if !s.accepts(archive.CapBackendProblem) {
		return ""
	}
	s.d.mu.Lock()
	defer s.d.mu.Unlock()
	return s.d.clientProblem
}
