package copies

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// perCommand is how many resource IDs fit the smallest envelope that a daemon may take.
const perCommand = 300

// Reports stores what a daemon tells of its copies, and returns the acknowledgement. Stale: the link lost its generation.
func (s *Service) Reports(ctx context.Context, link archive.Link, m *pb.CopyReports) (*pb.CopyReportsAck, error) {
	for _, r := range m.GetCopies() {
		if r.GetResource().GetClientId() != link.Daemon.ID.String() {
			return nil, fault.Field("copy_reports.copies.resource.client_id", "must be the client of the envelope")
		}
	}
	err := s.store.Update(ctx, "copy reports", func(tx *store.Tx) error {
		if err := s.o.Fence(tx, link); err != nil {
			return err
		}
		if h := m.GetHardware(); h != nil {
			if err := putHardware(tx, link.Daemon.No, h); err != nil {
				return err
			}
		}
		for _, r := range m.GetCopies() {
			if err := s.take(tx, link.Daemon, r); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	set := s.o.Settings
	ack := &pb.CopyReportsAck{Sequence: m.GetSequence(), ScrubRate: uint64(set.Rate), ScrubHours: set.Hours}
	if set.Age > 0 {
		ack.ScrubAge = durationpb.New(set.scrubAge())
	}
	return ack, nil
}

func (s *Service) take(tx *store.Tx, d archive.DaemonRef, r *pb.CopyReport) error {
	at := place{d.No, r.GetResource().GetResourceId()}
	before, err := Report(tx, at.daemonNo, at.resource)
	if err != nil || proto.Equal(before, r) {
		return err
	}
	if r.GetGone() {
		return s.takeGone(tx, at)
	}
	var readAt time.Time
	if r.GetReadAt() != nil {
		// A clock that is ahead must not make a reading count for longer.
		if readAt = r.GetReadAt().AsTime(); readAt.After(tx.Now()) {
			readAt = tx.Now()
		}
	}
	worse := r.GetRottenCount() > before.GetRottenCount()
	ended := r.GetEndedAt() != nil && !proto.Equal(r.GetEndedAt(), before.GetEndedAt())
	changed := r.GetRottenCount() != before.GetRottenCount() || ended && (r.GetEditedCount()+before.GetEditedCount()+before.GetRottenCount() > 0)
	if err := putReport(tx, d.No, r, readAt, !proto.Equal(r.GetReadAt(), before.GetReadAt()), changed); err != nil {
		return err
	}
	if changed {
		s.changed(tx)
	}
	if ended {
		tx.AfterCommit(func() { s.o.Scrubbed(r) })
	}
	if !worse {
		return nil
	}
	summary, _, err := selectSummary(tx, at)
	if err != nil {
		return err
	}
	if is, err := s.ofBackup(tx)(d.No, summary); err != nil || !is {
		return cmp.Or(err, s.o.OnRot(tx, d, r))
	}
	_, _, err = s.o.Backups().ScrubAt(tx, d.No)
	return err
}

// takeGone follows a scrub that did not find its copy. One that left the inventory earlier was judged then, and asking again
// would take a folder that was renamed months ago for a new copy that never arrived.
func (s *Service) takeGone(tx *store.Tx, at place) error {
	summary, listed, err := selectSummary(tx, at)
	if err != nil {
		return err
	}
	// A daemon also forgets its scrubs of what a backup has. What a job has read there stands while the folder has that fingerprint.
	isBackedUp, err := s.ofBackup(tx)(at.daemonNo, summary)
	if err != nil {
		return err
	}
	if listed && isBackedUp {
		return dropScrub(tx, at)
	}
	if err := dropReport(tx, at); err != nil || !listed {
		return err
	}
	return s.outdate(tx, at)
}

// Scrub has the copies of some content read back at once: those of one daemon, or for uuid.Nil of all that are
// online. It returns those copies as they were before. NotFound: no such content or copy;
// Unavailable: none is online.
func (s *Service) Scrub(ctx context.Context, key string, daemon uuid.UUID) (ordered []*Copy, err error) {
	err = s.store.Update(ctx, "scrub", func(tx *store.Tx) error {
		c, err := s.find(tx, key, 0)
		if err != nil {
			return err
		}
		ordered = nil
		var refusal error = fault.New(fault.NotFound, "%s has no copy of this content", daemon).At("daemon")
		hashing, err := s.hashingCopies(tx, c)
		if err != nil {
			return err
		}
		all := slices.Concat(c.Copies, hashing)
		slices.SortStableFunc(all, func(a, b *Copy) int { return cmp.Compare(a.Daemon, b.Daemon) })
		for _, x := range all {
			switch {
			case daemon != uuid.Nil && x.DaemonID != daemon:
			case !x.Online:
				refusal = fault.New(fault.Unavailable, "daemon %s is offline", x.Daemon)
			case x.Summary != nil && x.Summary.GetContentRootId() == "":
				refusal = fault.New(fault.Conflict, "daemon %s has the torrent file, and none of its content", x.Daemon)
			default:
				if err := s.order(tx, archive.DaemonRef{No: x.DaemonNo, ID: x.DaemonID}, []string{x.ResourceID}, true); err != nil {
					return err
				}
				ordered = append(ordered, x)
			}
		}
		if len(ordered) == 0 {
			return refusal
		}
		return audit.RecordAct(ctx, tx, key)
	})
	return ordered, err
}

// hashingCopies are the copies that are not listed until they are hashed. Their daemons can scrub them all the same, and
// are asked until they list them, so that the results can be shown.
func (s *Service) hashingCopies(tx *store.Tx, c *Content) (list []*Copy, err error) {
	for _, a := range c.Absent {
		if m := a.Machine; a.State == Hashing && err == nil {
			x := &Copy{DaemonNo: m.No, DaemonID: m.ID, Daemon: m.Name, Online: m.Online, ResourceID: a.ResourceID, SeenAt: a.Since}
			if x.Report, err = Report(tx, m.No, a.ResourceID); err == nil {
				err = s.outdate(tx, place{m.No, a.ResourceID})
			}
			list = append(list, x)
		}
	}
	return list, err
}

// Sweep is what ScrubAll has asked of one daemon.
type Sweep struct {
	Machine  *Machine
	Copies   int
	Bytes    uint64
	Unhashed int   // resources that are left out
	Refusal  error // why it was asked nothing
}

// ScrubAll has every copy read back that one daemon lists, or for uuid.Nil any that is able and online: at once, or else in
// the hours of scrubs. A backup counts as one copy, and is read at once. The errors are those of Scrub.
func (s *Service) ScrubAll(ctx context.Context, daemon uuid.UUID, atOnce bool) (sweeps []Sweep, err error) {
	snap, err := s.snapshot(ctx, DefaultMaxAge, false)
	if err != nil {
		return nil, err
	}
	ids, bytes := map[int64][]string{}, map[int64]uint64{}
	for _, c := range snap.all {
		for _, a := range c.Absent {
			if no := a.Machine.No; a.State == Hashing {
				ids[no], bytes[no] = append(ids[no], a.ResourceID), bytes[no]+c.Bytes
			}
		}
		for _, x := range c.Copies {
			// What is still arriving, or cannot be read at all, has nothing to be held against.
			if x.Summary.GetContentRootId() != "" && !snap.backups.has(x) && (x.Complete || x.Report != nil || settled(x.Summary) && !x.Verifying) {
				ids[x.DaemonNo] = append(ids[x.DaemonNo], x.ResourceID)
				bytes[x.DaemonNo] += x.Summary.GetSelectedBytes()
			}
		}
	}
	err = s.store.Update(ctx, "scrub all", func(tx *store.Tx) error {
		machines, err := selectMachines(tx)
		if err != nil {
			return err
		}
		sweeps = nil
		var refusal error = fault.New(fault.NotFound, "there is none to scrub").At("daemon")
		for _, m := range machines {
			sweep := Sweep{Machine: m}
			switch {
			case daemon != uuid.Nil && m.ID != daemon:
				continue
			case !m.Online:
				sweep.Refusal = fault.New(fault.Unavailable, "daemon %s is offline", m.Name)
			default:
				if err := s.order(tx, archive.DaemonRef{No: m.No, ID: m.ID}, ids[m.No], atOnce); err != nil {
					return err
				}
				u, err := inventory.SelectUnhashed(tx, m.No)
				if err != nil {
					return err
				}
				u.Named = slices.DeleteFunc(u.Named, func(r *pb.ResourceSummary) bool { return slices.Contains(ids[m.No], r.GetResource().GetResourceId()) })
				u.Named = slices.DeleteFunc(u.Named, func(r *pb.ResourceSummary) bool { return snap.backups.has(&Copy{DaemonNo: m.No, Summary: r}) })
				if sweep.Copies, sweep.Bytes, err = s.o.Backups().ScrubAt(tx, m.No); err != nil {
					return err
				}
				sweep.Copies, sweep.Bytes, sweep.Unhashed = sweep.Copies+len(ids[m.No]), sweep.Bytes+bytes[m.No], u.Count()
			}
			if sweeps = append(sweeps, sweep); refusal != nil {
				refusal = sweep.Refusal
			}
		}
		if refusal != nil {
			return refusal
		}
		return audit.RecordAct(ctx, tx, "all")
	})
	return sweeps, err
}

// settled reports a resource that has all that is selected of it, or may have.
func settled(s *pb.ResourceSummary) bool {
	return unhashed(s) || s.GetBackendState() != pb.BackendState_BACKEND_STATE_ERROR && s.GetSelectedBytes() > 0 &&
		s.GetCompletedSelectedBytes() >= s.GetSelectedBytes()
}

// order has the copies scrubbed, by as many commands as that takes.
func (s *Service) order(tx *store.Tx, d archive.DaemonRef, ids []string, atOnce bool) error {
	for some := range slices.Chunk(ids, perCommand) {
		if err := s.enqueue(tx, d, &pb.ScrubCopies{ResourceIds: some, AtOnce: atOnce}); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) enqueue(tx *store.Tx, d archive.DaemonRef, order *pb.ScrubCopies) error {
	_, err := s.o.Commands.Enqueue(tx, command.New{Daemon: d, Command: &pb.Command{Operation: &pb.Command_ScrubCopies{ScrubCopies: order}}})
	return err
}

// grace is left to a daemon to scrub by its own record.
const grace = 24 * time.Hour

// scrubAge is the age at which a copy is read again: a tenth early, so that its verification is renewed before it expires.
func (s Settings) scrubAge() time.Duration { return s.Age - s.Age/10 }

// OrderOverdue has the copies scrubbed that their daemons keep no record of: those that no job made, such as sources, and
// committed ones that predate scrubs or whose daemons lost their database. From then on the daemons do it. It returns how many.
func (s *Service) OrderOverdue(ctx context.Context) (n int, err error) {
	machines, err := store.Get(ctx, s.store, selectMachines)
	if err != nil || s.o.Settings.Age == 0 {
		return 0, err
	}
	for _, m := range slices.DeleteFunc(machines, func(m *Machine) bool { return !m.Online }) {
		var ids []string
		err := s.store.Update(ctx, "scrub overdue copies", func(tx *store.Tx) (err error) {
			due := tx.Now().Add(-s.o.Settings.scrubAge())
			if ids, err = selectOverdue(tx, m.No, due.Add(-grace), 10*perCommand); err != nil {
				return err
			}
			sources, err := selectDueSources(tx, m.No, due, 10*perCommand)
			if err != nil {
				return err
			}
			ids = append(ids, sources...)
			if err := markOrdered(tx, m.No, ids); err != nil {
				return err
			}
			return s.order(tx, archive.DaemonRef{No: m.No, ID: m.ID}, ids, false)
		})
		if err != nil {
			return n, err
		}
		n += len(ids)
	}
	return n, nil
}

var _ command.Handler = (*Service)(nil)

// CommandAcked implements command.Handler. Reports tell what comes of the command.
func (s *Service) CommandAcked(tx *store.Tx, _ archive.Link, row command.Row, _ *pb.CommandAck) error {
	return s.o.Commands.Close(tx, row.No)
}

// CommandExhausted implements command.Handler.
func (s *Service) CommandExhausted(tx *store.Tx, row command.Row) error {
	return s.o.Commands.Close(tx, row.No)
}

// MaySend implements command.Handler.
func (s *Service) MaySend(store.Reader, archive.Link, command.Row) (bool, error) { return true, nil }
