package copies

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

var _ inventory.Absences = (*Service)(nil)

// BeforeListed implements inventory.Absences: it notes the copies that stop being intact. OnListed judges them.
func (s *Service) BeforeListed(tx *store.Tx, daemonNo, firstQuery int64, list []*pb.ResourceSummary) error {
	ofBackup := s.ofBackup(tx)
	evictions := sync.OnceValues(func() (nearbyEvictions, error) { return loadNearbyEvictions(tx) })
	for _, m := range list {
		id := m.GetResource().GetIdentity()
		if intact(m) && !plain(id) {
			continue
		}
		was, err := selectReplaced(tx, place{daemonNo, m.GetResource().GetResourceId()}, firstQuery, id.GetTreeFingerprint(), intact(m))
		if err == nil {
			err = noteUnlessBackedUp(tx, daemonNo, was, ofBackup)
		}
		if err == nil {
			err = noteUncheckedLoss(tx, daemonNo, was, m, evictions)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func noteUnlessBackedUp(tx *store.Tx, daemonNo int64, was *pb.ResourceSummary, ofBackup func(int64, *pb.ResourceSummary) (bool, error)) error {
	if !intact(was) {
		return nil
	}
	if is, err := ofBackup(daemonNo, was); err != nil || is {
		return err
	}
	return noteAbsence(tx, daemonNo, was)
}

// noteAbsence starts to follow a copy, unless it was not intact, a job of ours is exchanging or evicting it, or a user has had it removed.
func noteAbsence(tx *store.Tx, daemonNo int64, was *pb.ResourceSummary) error {
	if !intact(was) || IsLitter(was) || IsSideRestore(was) {
		return nil
	}
	a := &absence{place: place{daemonNo, was.GetResource().GetResourceId()}, key: keyOfSummary(was), was: was}
	for _, explains := range []func(store.Reader, place, string) (bool, error){changedByJob, replacedByUndo} {
		if meant, err := explains(tx, a.place, a.key); err != nil || meant {
			return err
		}
	}
	return insertAbsence(tx, a)
}

// reviewListed judges the absences that a list bears on: those at its places, and those of its content.
func (s *Service) reviewListed(tx *store.Tx, daemonNo int64, asked time.Time, list []*pb.ResourceSummary) error {
	for _, m := range list {
		if err := noteNeverIntact(tx, daemonNo, asked, m); err != nil {
			return err
		}
	}
	if some, err := anyAbsence(tx); err != nil || !some {
		return err
	}
	for _, m := range list {
		if err := s.review(tx, place{daemonNo, m.GetResource().GetResourceId()}, keyOfSummary(m), sighting{}); err != nil {
			return err
		}
	}
	return nil
}

// OnVanished implements inventory.Absences.
func (s *Service) OnVanished(tx *store.Tx, daemonNo int64, ids []string, unhashed *pb.Unhashed, full bool) error {
	if len(ids) > 0 || full { // evicted files may have been in them, or in a folder that was being hashed
		s.mayCompare(tx)
	}
	hashing, ofBackup := namedIn(unhashed), s.ofBackup(tx)
	for _, id := range ids {
		at := place{daemonNo, id}
		was, _, err := selectSummary(tx, at)
		if err == nil {
			err = noteUnlessBackedUp(tx, daemonNo, was, ofBackup)
		}
		if err == nil {
			err = s.review(tx, at, keyOfSummary(was), sighting{hashing: hashing[id]})
		}
		if err != nil {
			return err
		}
	}
	if !full {
		return nil
	}
	// The files of a resource that is not listed can go or come back without a change in the list.
	all, err := selectAbsencesOf(tx, daemonNo)
	for _, a := range all {
		if err == nil && a.due == notDue && a.state != lacking {
			err = s.rejudge(tx, a, sighting{hashing: hashing[a.resource]})
		}
	}
	return err
}

func namedIn(unhashed *pb.Unhashed) map[string]bool {
	ids := map[string]bool{}
	for _, r := range unhashed.GetResources() {
		ids[r.GetResourceId()] = true
	}
	return ids
}

// OnTraced implements inventory.Absences.
func (s *Service) OnTraced(tx *store.Tx, daemonNo int64, q *pb.InventoryQuery, last *pb.InventoryChunk) error {
	hashing := namedIn(last.GetUnhashed())
	unnamed := int(last.GetUnhashed().GetCount()) > len(hashing)
	for i, id := range q.GetResourceIds() {
		see := sighting{trace: &pb.Trace{Unknown: true}, hashing: hashing[id] || unnamed}
		if i < len(last.GetTraces()) {
			see.trace = last.GetTraces()[i]
		}
		here, err := selectAbsencesAt(tx, place{daemonNo, id})
		for _, a := range here {
			if err == nil && proto.Equal(a.was.GetFootprint(), q.GetFootprints()[i]) {
				err = s.rejudge(tx, a, see)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// review judges the absences at a place by its row of the inventory, and weighs those of the content that is or was there.
func (s *Service) review(tx *store.Tx, at place, key string, see sighting) error {
	if err := s.rejudgeAt(tx, at, see); err != nil {
		return err
	}
	return s.weighAbsences(tx, key)
}

func (s *Service) rejudgeAt(tx *store.Tx, at place, see sighting) error {
	here, err := selectAbsencesAt(tx, at)
	for _, a := range here {
		if err == nil {
			err = s.rejudge(tx, a, see)
		}
	}
	return err
}

// observe completes a sighting from the inventory.
func (a *absence) observe(tx store.Reader, see *sighting) error {
	now, listed, err := selectSummary(tx, a.place)
	if err != nil {
		return err
	}
	var report *pb.CopyReport
	if listed {
		see.listed = now
		if see.asCommitted, err = leftByTransfer(tx, a.place, keyOfSummary(now)); err != nil {
			return err
		}
		if report, err = Report(tx, a.daemonNo, a.resource); err != nil {
			return err
		}
		see.scrubbedChanges = report.GetEditedCount() > 0 && KeyOf(report.GetResource().GetIdentity()) != a.key
	}
	if !a.isTree() {
		return nil
	}
	checks, err := selectEvictedChecks(tx, a.place)
	if err != nil || len(checks) == 0 {
		return err
	}
	outlives, err := outlivesSource(tx, a)
	if err != nil {
		return err
	}
	see.isCovered = !outlives
	see.unchecked = slices.ContainsFunc(checks, func(e evictedCheck) bool { return e.isPending }) && tx.Now().Sub(a.since) < maxHashingWait
	see.lacksEvicted, err = a.reportsEvicted(tx, see.listed, report)
	return err
}

// rejudge stores what follows from a sighting.
func (s *Service) rejudge(tx *store.Tx, a *absence, see sighting) (err error) {
	if err := a.observe(tx, &see); err != nil {
		return err
	}
	state, due := a.judge(see)
	if a.was.GetFootprint() == nil {
		due = notDue
	}
	if due != notDue && due != a.due {
		tx.Hint(func() { s.o.Hub.Wake(absenceKey{}) })
	}
	vacated := a.isTree() && !hasTree(see.listed)
	deleted := state == gone && a.state != gone
	if vacated && (deleted || see.trace.GetMoved()) {
		if err := markVacated(tx, a); err != nil {
			return err
		}
	}
	switch {
	case state == noLoss:
		err = deleteAbsence(tx, a, see.trace.GetMoved())
	case state != a.state || due != a.due:
		a.state, a.due = state, due
		err = updateAbsence(tx, a)
	default:
		return nil
	}
	if err != nil {
		return err
	}
	tx.Hint(func() { s.o.Hub.Wake(AbsencesKey{}) })
	return s.weighAbsences(tx, a.key)
}

// weighAbsences raises and ends the alerts about one piece of content.
func (s *Service) weighAbsences(tx *store.Tx, key string) error {
	all, err := selectAbsences(tx, key)
	if err != nil || !slices.ContainsFunc(all, func(a *absence) bool { return a.alert != "" || a.state == gone || a.state == lacking }) {
		return err
	}
	left, err := remainsOf(tx, key, all)
	if err != nil {
		return err
	}
	for _, a := range all {
		switch alert, keep := left.alertOf(a); {
		case !keep:
			err = deleteAbsence(tx, a, false)
		case alert != a.alert:
			worse := a.alert == ""
			if alert == AlertLost { // content is lost once, however many copies it had
				worse = !slices.ContainsFunc(all, func(b *absence) bool { return b.alert == AlertLost })
			}
			a.alert = alert
			if err = updateAbsence(tx, a); err == nil && worse {
				err = s.raise(tx, a)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) raise(tx *store.Tx, a *absence) error {
	id, err := selectDaemonID(tx, a.daemonNo)
	if err != nil {
		return err
	}
	jobs, err := restorable(tx, a.key)
	if err != nil {
		return err
	}
	return s.o.OnAlert(tx, id, a.alert, jobs[a.key] != uuid.Nil)
}

func remainsOf(tx store.Reader, key string, absences []*absence) (*remains, error) {
	r := &remains{intactAt: map[int64]uint64{}, inClient: map[place]bool{}}
	found := map[place]finding{}
	for _, a := range absences {
		found[a.place] = a.state
		r.undecided = r.undecided || a.state == unconfirmed || a.state == unlisted
		r.parts = r.parts || a.state == lacking
	}
	rows, err := selectCopies(tx, key)
	if err != nil {
		return nil, err
	}
	comparisons, err := selectComparisons(tx, key)
	if err != nil {
		return nil, err
	}
	holders := map[place]bool{} // by their last comparison; what they have lost since raises alerts of its own
	for _, c := range comparisons {
		holders[c.copied()] = holders[c.copied()] || c.Holds()
	}
	for _, x := range rows {
		r.name = cmp.Or(r.name, inventory.NameOf(x.summary))
		at := place{x.daemonNo, x.summary.GetResource().GetResourceId()}
		r.inClient[at] = x.summary.GetSeeding() != nil // only a client counts seeding
		if holders[at] && found[at] == "" && intact(x.summary) {
			r.intactAt[x.daemonNo], r.parts = math.MaxUint64, true
		}
		if _, compared := holders[at]; compared && keyOfSummary(x.summary) != key && KeyOf(x.report.GetResource().GetIdentity()) != key {
			continue
		}
		if s := x.summary; found[place{x.daemonNo, s.GetResource().GetResourceId()}] != gone {
			r.parts = r.parts || s.GetCompletedSelectedBytes() > 0 || inFlux(s)
			if intact(s) {
				r.intactAt[x.daemonNo] = max(r.intactAt[x.daemonNo], s.GetSelectedBytes())
			}
		}
	}
	committed, err := selectCommitted(tx, key)
	r.undecided = r.undecided || slices.ContainsFunc(committed, func(c committedCopy) bool { return found[c.place] == "" })
	return r, err
}

// Dismiss forgets the absent copies of some content, and so ends its alerts. NotFound: no such content; Conflict: none is absent.
func (s *Service) Dismiss(ctx context.Context, key string) error {
	return s.store.Update(ctx, "dismiss absent copies", func(tx *store.Tx) error {
		c, err := s.find(tx, key, 0)
		if err != nil {
			return err
		}
		if !c.dismissible() {
			return fault.New(fault.Conflict, "no copy of this content is missing, so there is nothing to dismiss")
		}
		if err := dismissEvicted(tx, key); err != nil {
			return err
		}
		if err := DismissAll(tx, key); err != nil {
			return err
		}
		tx.Hint(func() { s.o.Hub.Wake(AbsencesKey{}) })
		return audit.RecordAct(ctx, tx, key)
	})
}

// absenceKey is woken when a daemon is to be asked about an absence.
type absenceKey struct{}

// RunTraces has daemons check their disks for absent copies until ctx ends.
func (s *Service) RunTraces(ctx context.Context) error {
	s.keepAsking(ctx, absenceKey{}, selectDaemonsToAsk, func(d archive.DaemonRef, hinted bool) error { return s.trace(ctx, d.ID, !hinted) })
	return nil
}

// unanswered reports the error of a daemon that is asked again later.
func unanswered(err error) bool {
	return errors.As(err, new(*inventory.QueryError)) || fault.Is(err, fault.Unavailable)
}

// Confirm waits until a daemon has checked its disk for the copies that its last list lacked, and its folders are compared, so that verdicts can be read at
// once. If it cannot, RunTraces asks again.
func (s *Service) Confirm(ctx context.Context, daemon uuid.UUID) {
	_ = s.trace(ctx, daemon, false)
	_ = s.Compare(ctx)
	_ = s.trace(ctx, daemon, false) // A folder whose evicted files were looked for is judged only now.
}

// A query with footprints fits the smallest envelope, and its answer can name all of its resources as unhashed.
const (
	tracesPerQuery = 50
	traceBytes     = 8 << 10 // before JSON, which can make six bytes of one
)

// trace asks a daemon about all absences that are due now and, if told to, about one query's worth of those that wait.
func (s *Service) trace(ctx context.Context, daemon uuid.UUID, waiting bool) error {
	var now, later []*absence
	if err := s.store.View(ctx, func(tx store.Reader) (err error) {
		if now, err = selectDue(tx, daemon, dueNow, -1); err == nil && waiting {
			later, err = selectDue(tx, daemon, dueLater, tracesPerQuery)
		}
		return err
	}); err != nil {
		return err
	}
	for list := append(now, later...); len(list) > 0; {
		q := inventory.ResourcesQuery()
		for len(list) > 0 && len(q.ResourceIds) < tracesPerQuery && proto.Size(q) < traceBytes {
			q.ResourceIds, q.Footprints = append(q.ResourceIds, list[0].resource), append(q.Footprints, list[0].was.GetFootprint())
			list = list[1:]
		}
		if err := inventory.Fetch(ctx, s.o.Inventory, daemon, q, pb.InventoryPurpose_INVENTORY_PURPOSE_JOB_MONITORING); err != nil {
			return err
		}
	}
	return nil
}
