package copies

import (
	"context"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/store"
)

// TrashUser is a torrent of another daemon that needs the files which an eviction has in its trash, or may need them.
type TrashUser struct {
	Name, Daemon string
	Unasked      bool // its client cannot be asked; false: it has lost its files
}

// NeedsTrash asks the other clients on the machine about their torrents at the place or with the name of what a job has evicted.
// It returns nil if none of them needs the files.
func (s *Service) NeedsTrash(ctx context.Context, jobNo int64) (user *TrashUser, err error) {
	var exposed map[*Machine][]*pb.ResourceSummary
	if err := s.store.View(ctx, func(tx store.Reader) (err error) {
		exposed, err = exposedTorrents(tx, jobNo)
		return err
	}); err != nil {
		return nil, err
	}
	for m, torrents := range exposed {
		if err := s.askAbout(ctx, m, torrents); unanswered(err) {
			return &TrashUser{Name: inventory.NameOf(torrents[0]), Daemon: m.Name, Unasked: true}, nil
		} else if err != nil {
			return nil, err
		}
	}
	return store.Get(ctx, s.store, func(tx store.Reader) (*TrashUser, error) { return lostToEviction(tx, jobNo) })
}

// loadEviction is loadNearbyEvictions for one job.
func loadEviction(tx store.Reader, jobNo int64) (nearbyEvictions, error) {
	n, err := loadNearbyEvictions(tx)
	n.list = slices.DeleteFunc(n.list, func(e NearbyEviction) bool { return e.no != jobNo })
	return n, err
}

// exposedTorrents are those of other clients whose loss would be blamed on an eviction.
func exposedTorrents(tx store.Reader, jobNo int64) (map[*Machine][]*pb.ResourceSummary, error) {
	sourceNo, err := selectSourceNo(tx, jobNo)
	if err != nil {
		return nil, err
	}
	clients, err := OtherClients(tx, sourceNo)
	if err != nil || len(clients) == 0 {
		return nil, err
	}
	eviction, err := loadEviction(tx, jobNo)
	if err != nil {
		return nil, err
	}
	exposed := map[*Machine][]*pb.ResourceSummary{}
	for _, m := range clients {
		torrents, err := selectOwnTorrents(tx, m.No)
		if err != nil {
			return nil, err
		}
		for _, t := range torrents {
			e, err := eviction.behind(tx, m.No, t, tx.Now())
			if err != nil {
				return nil, err
			}
			if e != nil {
				exposed[m] = append(exposed[m], t)
			}
		}
	}
	return exposed, nil
}

// askAbout has a daemon list these torrents, and check its disk for those that lack files.
func (s *Service) askAbout(ctx context.Context, m *Machine, torrents []*pb.ResourceSummary) error {
	for some := range slices.Chunk(torrents, tracesPerQuery) {
		q := inventory.ResourcesQuery()
		for _, t := range some {
			q.ResourceIds = append(q.ResourceIds, t.GetResource().GetResourceId())
		}
		if err := inventory.Fetch(ctx, s.o.Inventory, m.ID, q, pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT); err != nil {
			return err
		}
	}
	return s.trace(ctx, m.ID, false)
}

// lostToEviction finds a torrent with an open alert that is blamed on an eviction.
func lostToEviction(tx store.Reader, jobNo int64) (*TrashUser, error) {
	absences, err := selectAlerted(tx)
	if err != nil || len(absences) == 0 {
		return nil, err
	}
	eviction, err := loadEviction(tx, jobNo)
	if err != nil {
		return nil, err
	}
	for _, a := range absences {
		e, err := eviction.behind(tx, a.daemonNo, a.was, a.since)
		if err != nil {
			return nil, err
		}
		if e != nil {
			return &TrashUser{Name: inventory.NameOf(a.was), Daemon: machineByNo(eviction.machines, a.daemonNo).Name}, nil
		}
	}
	return nil, nil
}
