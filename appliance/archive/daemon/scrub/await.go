package scrub

import (
	"context"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/store"
)

// A scrub records what remains of a folder as read. From then on only its report says that files were removed or cut short, so control
// must have that report before it judges a list.

// AwaitReports implements daemon.Scrubs.
func (s *Scrubber) AwaitReports(ctx context.Context, list []*pb.ResourceSummary) error {
	ended, err := s.scrubsOfChanges(ctx, list)
	if err != nil {
		return err
	}
	var waits []<-chan struct{}
	for id, at := range ended {
		if stored := s.tellFirst(id, at); stored != nil {
			waits = append(waits, stored)
		}
	}
	for _, stored := range waits {
		select {
		case <-stored:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// scrubsOfChanges returns when the last scrub ended, for each listed folder in which that scrub found something.
func (s *Scrubber) scrubsOfChanges(ctx context.Context, list []*pb.ResourceSummary) (map[string]time.Time, error) {
	ended := map[string]time.Time{}
	err := s.o.Store.View(ctx, func(tx store.Reader) error {
		for _, m := range list {
			id := m.GetResource().GetResourceId()
			if !archive.IsFolderID(id) {
				continue
			}
			c, err := selectRecord(tx, id)
			if err != nil {
				return err
			}
			if c != nil && len(c.Findings) > 0 && !c.EndedAt.IsZero() {
				ended[id] = c.EndedAt
			}
		}
		return nil
	})
	return ended, err
}

// awaited is a report that a list waits for.
type awaited struct {
	id      string
	endedAt time.Time // of the scrub
	stored  chan struct{}
}

// tellFirst puts the report of a scrub ahead of the others. The channel is closed when control has it; nil: it has it already.
func (s *Scrubber) tellFirst(id string, endedAt time.Time) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.delivered[id].Equal(endedAt) {
		return nil
	}
	a := awaited{id, endedAt, make(chan struct{})}
	s.awaited = append(s.awaited, a)
	poke(s.changes)
	return a.stored
}

// release lets the lists go on whose reports control has stored.
func (s *Scrubber) release(told []awaited) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range told {
		s.delivered[a.id] = a.endedAt
		close(a.stored)
	}
}
