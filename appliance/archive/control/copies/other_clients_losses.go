package copies

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/store"
)

// blamedFor is how long after its start an eviction may explain a loss.
const blamedFor = 30 * 24 * time.Hour

// NearbyEviction is the eviction by another daemon on the same machine that has taken the files of a torrent, or may have.
type NearbyEviction struct {
	Job                  uuid.UUID
	Name, Source, Target string
	InTrash              bool // false: it was purged
	SamePlace            bool // false: only the names match

	no, sourceNo, targetNo int64
	resourceID             string
	startedAt              time.Time
	footprint              *pb.Footprint // nil: the inventory has forgotten it
}

// nearbyEvictions are the evictions that a loss may be due to, the newest first.
type nearbyEvictions struct {
	machines []*Machine
	list     []NearbyEviction
}

func loadNearbyEvictions(tx store.Reader) (n nearbyEvictions, err error) {
	if n.machines, err = selectMachines(tx); err != nil {
		return n, err
	}
	n.list, err = selectCommittedEvictions(tx, tx.Now().Add(-blamedFor))
	return n, err
}

// behind finds the eviction behind the loss of a torrent; nil if there is none.
func (n nearbyEvictions) behind(tx store.Reader, daemonNo int64, was *pb.ResourceSummary, since time.Time) (found *NearbyEviction, err error) {
	at, lost := machineByNo(n.machines, daemonNo), was.GetFootprint()
	if at == nil || at.roots[lost.GetRootId()].GetBackend() == nil {
		return nil, nil
	}
	id := was.GetResource().GetResourceId()
	if made, err := selectTransferred(tx, place{daemonNo, id}); made || err != nil {
		return nil, err
	}
	names := append(strings.Split(lost.GetPath(), "/"), inventory.NameOf(was))
	for _, e := range n.list {
		source := machineByNo(n.machines, e.sourceNo)
		switch {
		case source == nil, source == at, e.startedAt.After(since), e.targetNo == daemonNo && e.resourceID == id:
		case e.footprint != nil && samePlace(source, e.footprint, at, lost):
			e.SamePlace = true
			return &e, nil
		case found == nil && slices.Contains(names, e.Name) && source.sharesFilesystem(at, lost.GetRootId()):
			found = &e
		}
	}
	return found, nil
}

// blameEvictions sets the Eviction of each sum.
func blameEvictions(tx store.Reader, sums []AlertSum) error {
	if len(sums) == 0 {
		return nil
	}
	nearby, err := loadNearbyEvictions(tx)
	if err != nil {
		return err
	}
	for i := range sums {
		s := &sums[i]
		at := slices.IndexFunc(nearby.machines, func(m *Machine) bool { return m.ID == s.DaemonID })
		if at < 0 {
			continue
		}
		if s.Eviction, err = nearby.behind(tx, nearby.machines[at].No, s.First, s.Since); err != nil {
			return err
		}
	}
	return nil
}

// sharesFilesystem reports whether any root of the daemon is on the file system of another daemon's root.
func (m *Machine) sharesFilesystem(other *Machine, rootID string) bool {
	return slices.ContainsFunc(m.hardware.GetRoots(), func(d *pb.RootDisk) bool { return sameFilesystem(m, d.GetRootId(), other, rootID) })
}

// NeedsTrash finds a torrent of another daemon that has lost its files to an eviction. name is "" if there is none.
func (s *Service) NeedsTrash(ctx context.Context, jobNo int64) (name, daemon string, err error) {
	err = s.store.View(ctx, func(tx store.Reader) error {
		absences, err := selectAlerted(tx)
		if err != nil || len(absences) == 0 {
			return err
		}
		nearby, err := loadNearbyEvictions(tx)
		if err != nil {
			return err
		}
		nearby.list = slices.DeleteFunc(nearby.list, func(e NearbyEviction) bool { return e.no != jobNo })
		for _, a := range absences {
			e, err := nearby.behind(tx, a.daemonNo, a.was, a.since)
			if err != nil {
				return err
			}
			if e != nil && e.SamePlace {
				name, daemon = inventory.NameOf(a.was), machineByNo(nearby.machines, a.daemonNo).Name
				return nil
			}
		}
		return nil
	})
	return name, daemon, err
}
