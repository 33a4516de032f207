package daemon

import (
	"context"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/kit/wake"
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
	wake.Hint(d.diskNews)
}

// reportDisks sends a heartbeat ahead of its time for each ReportDisks. A new connection repeats the last one.
func (s *session) reportDisks() error {
	select {
	case <-s.d.diskNews:
	default:
	}
	for {
		if err := s.repeatDiskReport(); err != nil {
			return err
		}
		select {
		case <-s.d.diskNews:
		case <-s.ctx.Done():
			return nil
		}
	}
}

// repeatDiskReport sends a heartbeat if there was any ReportDisks.
func (s *session) repeatDiskReport() error {
	s.d.mu.Lock()
	reported := s.d.disksReported
	s.d.mu.Unlock()
	if !reported {
		return nil
	}
	s.beating.Lock()
	defer s.beating.Unlock()
	return s.sendHeartbeat()
}

// checkDisks goes before a response about the storage, so that whoever has asked finds the server knowing which disks are there now.
func (s *session) checkDisks(ctx context.Context) error {
	if s.d.o.CheckDisks == nil {
		return nil
	}
	if s.d.o.CheckDisks(ctx); ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return s.repeatDiskReport()
}

func (d *Daemon) diskIsAway() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.diskProblem != ""
}
