package daemon

import (
	"signalbox/appliance/archive"
	"signalbox/appliance/archive/wire/valid"
)

// ReportDisks has control told at once that a root's disk is away, and why. nil says that all are back.
func (d *Daemon) ReportDisks(away error) {
	problem := ""
	if away != nil {
		problem = archive.Clip(away.Error(), valid.MaxDetailValue)
	}
	d.mu.Lock()
	d.diskProblem, d.disksReported = problem, true
	d.mu.Unlock()
	select {
	case d.diskNews <- struct{}{}:
	default:
	}
}

// reportDisks sends a heartbeat ahead of its time for each ReportDisks. A new connection repeats the last one.
func (s *session) reportDisks() error {
	select {
	case <-s.d.diskNews:
	default:
	}
	for {
		s.d.mu.Lock()
		reported := s.d.disksReported
		s.d.mu.Unlock()
		if reported {
			s.beating.Lock()
			err := s.sendHeartbeat()
			s.beating.Unlock()
			if err != nil {
				return err
			}
		}
		select {
		case <-s.d.diskNews:
		case <-s.ctx.Done():
			return nil
		}
	}
}

func (d *Daemon) diskIsAway() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.diskProblem != ""
}
