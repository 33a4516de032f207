package backups

import (
	"context"
	"fmt"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// Copy is a root of a destination, and the directory that it is the backup of.
type Copy struct {
	Root string
	Of   archive.Directory
}

// CopiesAt asks a destination what it holds, which needs no policy.
func (s *Service) CopiesAt(ctx context.Context, destination uuid.UUID) (list []Copy, err error) {
	machines, err := store.Get(ctx, s.o.Store, batch.Machines)
	if err != nil {
		return nil, err
	}
	m := batch.MachineOf(machines, destination)
	if m.No == 0 {
		return nil, fault.New(fault.NotFound, "there is no daemon %s", destination).At("daemon")
	}
	s.lookForDisk(ctx, m)
	stored, err := s.storedAt(ctx, m, "", false)
	if len(stored) == 0 { // one backup that cannot be migrated hides no other
		return nil, err
	}
	for _, b := range stored {
		source := b.GetSource()
		if d, ok := archive.BackedUpDirectory(source.GetDaemon(), source.GetRootId(), source.GetDirectory()); ok && b.GetName() == "" {
			list = append(list, Copy{b.GetRootId(), d})
		}
	}
	return list, nil
}

// RootAt chooses the root of the destination that has a directory's history, or else a new one. Its ID says nothing about today's
// path: a directory keeps its root when it is moved, and another one may then take its place.
func (s *Service) RootAt(ctx context.Context, d Directories, source, target uuid.UUID) (string, error) {
	all, err := store.Get(ctx, s.o.Store, s.Load)
	if err != nil {
		return "", err
	}
	var taken []string
	for _, b := range all {
		switch other := b.Policy.Directories; {
		case other == nil || b.Target != target && other.To != d.To:
		case b.Policy.Source == source || other.From == d.From:
			return b.TargetRoot, nil
		default:
			taken = append(taken, b.TargetRoot)
		}
	}
	copies, err := s.CopiesAt(ctx, target)
	for _, c := range copies {
		if c.Of == d.From && !slices.Contains(taken, c.Root) {
			return c.Root, nil
		}
		taken = append(taken, c.Root)
	}
	root := d.From.RootID()
	for n := 2; slices.Contains(taken, root); n++ {
		root = fmt.Sprintf("%s_%d", d.From.RootID(), n)
	}
	return root, err
}
