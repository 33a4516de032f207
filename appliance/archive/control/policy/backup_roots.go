package policy

import (
	"context"
	"errors"
	"path"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

// RootRequest has the destination create the backup's root.
func (b *Backup) RootRequest() *pb.RootRequest {
	return &pb.RootRequest{RootId: b.From.RootID(), Machine: b.From.Machine, Directory: path.Base(b.From.Path)}
}

func (w *world) hasBackupRoot(p *Policy) bool {
	at := p.Rule.On[0]
	return w.rootAt(copies.Location{DaemonNo: w.machine(at.Daemon).No, Path: at.Root + "/any"}) != nil
}

// recreateRoots asks destinations for the roots that they have lost, as with a replaced disk, and returns when to ask again. A daemon
// writes only to a disk that was accepted on its machine. It connects anew for each root, so it is asked for one at a time.
func (s *Service) recreateRoots(ctx context.Context, w *world) (next time.Time, err error) {
	asked := map[int64]bool{}
	for _, p := range w.backups() {
		target := w.machine(p.Rule.On[0].Daemon)
		if !p.Enabled || !target.Online || target.Away.Disk || asked[target.No] {
			continue
		}
		retry, awaited := s.awaitedRoots[p.No]
		switch {
		case w.hasBackupRoot(p) && awaited:
			if err := s.resume(ctx, p, target); err != nil {
				return next, err
			}
		case w.hasBackupRoot(p):
		case retry.After(w.now):
			next = batch.Earlier(next, retry)
		default:
			asked[target.No] = true
			s.askForRoot(ctx, p, target)
			next = batch.Earlier(next, w.now.Add(firstLook))
		}
	}
	return next, nil
}

func (s *Service) askForRoot(ctx context.Context, p *Policy, target *batch.Machine) {
	defer loop.Idle(s.o.Clock)()
	s.awaitedRoots[p.No] = time.Time{}
	err := s.ask(ctx, target.ID, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_STORAGE, CreateRoot: p.Rule.Backup.RootRequest()})
	if refusal, ok := errors.AsType[*inventory.QueryError](err); ok && refusal.Detail.GetCode() != pb.ErrorCode_ERROR_CODE_UNAVAILABLE {
		s.awaitedRoots[p.No] = s.o.Clock.Now().Add(afterFailedLook)
	}
}

// resume fills a new root without the pause that follows the loss of a copy.
func (s *Service) resume(ctx context.Context, p *Policy, target *batch.Machine) error {
	s.look(ctx, []*batch.Machine{target})
	delete(s.awaitedRoots, p.No)
	return s.update(ctx, func(tx *store.Tx, _ *world) error { return forgive(tx, p.No) })
}
