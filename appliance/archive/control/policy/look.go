package policy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

const (
	// lookPatience is how long an answer is waited for. One that comes later is stored all the same.
	lookPatience = 90 * time.Second
	// afterFailedLook is the pause before a daemon is asked again that could not answer.
	afterFailedLook = 5 * time.Minute
	// firstLook and firstGlance are the shortest pauses between two questions for everything, and for single resources.
	firstLook   = 10 * time.Second
	firstGlance = 500 * time.Millisecond
	// afterRelisting is how long after its job a folder is left to the question that every commit causes. A second would walk it again.
	afterRelisting = 5 * time.Second
	// maxGlance is the most resources of one question.
	maxGlance = 1000
)

// lookAt is when a policy needs a new inventory of a daemon. A daemon lists content without a torrent only after a question has
// made it read that, so a policy that was just enabled asks a few more times, at growing intervals.
func lookAt(p *Policy, listed time.Time) time.Time {
	return listed.Add(min(max(3*listed.Sub(p.UpdatedAt), firstLook), p.Rule.Every))
}

func (s *Service) ask(ctx context.Context, daemon uuid.UUID, q *pb.InventoryQuery) error {
	return s.askFor(ctx, daemon, q, pb.InventoryPurpose_INVENTORY_PURPOSE_JOB_MONITORING)
}

func (s *Service) askFor(ctx context.Context, daemon uuid.UUID, q *pb.InventoryQuery, purpose pb.InventoryPurpose) error {
	ctx, cancel := context.WithTimeout(ctx, lookPatience)
	defer cancel()
	return inventory.Fetch(ctx, s.o.Inventory, daemon, q, purpose)
}

// look asks the daemons for their roots and resources, all at once; the errors are in their order.
func (s *Service) look(ctx context.Context, daemons []*batch.Machine) []error {
	var wg sync.WaitGroup
	errs := make([]error, len(daemons))
	for i, m := range daemons {
		wg.Go(func() {
			if errs[i] = s.askForStorage(ctx, m); errs[i] == nil {
				errs[i] = s.ask(ctx, m.ID, inventory.ResourcesQuery())
			}
		})
	}
	defer loop.Idle(s.o.Clock)()
	wg.Wait()
	return errs
}

// askForStorage asks again if a daemon has connected anew instead of responding, as it does when it finds that its disk is back.
func (s *Service) askForStorage(ctx context.Context, m *batch.Machine) error {
	q := &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_STORAGE}
	err := s.ask(ctx, m.ID, q)
	if failure, ok := errors.AsType[*inventory.QueryError](err); ok && m.Away.Disk && failure.Detail.GetRetryable() {
		return s.ask(ctx, m.ID, q)
	}
	return err
}

// lookFor asks the daemons of a policy that are online, and tells of those that did not answer.
func (s *Service) lookFor(ctx context.Context, ref string) (failures []string, err error) {
	return s.lookForFound(ctx, func(w *world) (*Policy, error) { return w.find(ref) })
}

func (s *Service) lookForFound(ctx context.Context, find func(*world) (*Policy, error)) (failures []string, err error) {
	var daemons []*batch.Machine
	if err := s.view(ctx, func(_ store.Reader, w *world) error {
		p, err := find(w)
		if err == nil && p.Rule.Backup == nil {
			daemons = slices.DeleteFunc(w.daemonsOf(&p.Rule), func(m *batch.Machine) bool { return !m.Online })
		}
		return err
	}); err != nil {
		return nil, err
	}
	for i, err := range s.look(ctx, daemons) {
		if err != nil {
			failures = append(failures, fmt.Sprintf("daemon %s did not respond, so its last report is used: %s", daemons[i].Name, fault.Message(err)))
		}
	}
	return failures, nil
}

// stale are the daemons whose inventory an enabled policy needs now, and when the next one does.
func (s *Service) stale(w *world) (daemons []*batch.Machine, next time.Time) {
	for _, p := range w.policies {
		for _, m := range w.daemonsOf(&p.Rule) {
			if !p.Enabled || p.Rule.Backup != nil || !m.Online || slices.Contains(daemons, m) {
				continue
			}
			at := lookAt(p, w.listed[m.No])
			if w.listed[m.No].Before(p.restoredAt) && !p.restoredAt.After(w.now) {
				at = w.now
			}
			if retry := s.failedLook[m.No].Add(min(afterFailedLook, p.Rule.Every)); retry.After(at) {
				at = retry
			}
			if at.After(w.now) {
				next = clock.Sooner(next, at)
			} else {
				daemons = append(daemons, m)
			}
		}
	}
	return daemons, next
}

// written are the daemons at which the backup of a policy that evicts has changed since they were last listed for that.
func (s *Service) written(w *world) (daemons []*batch.Machine) {
	for _, p := range w.policies {
		for _, b := range w.backupsOf(p) {
			if p.Enabled && p.Rule.evictsFolders() && b.To.Online && !b.Running && s.listedFor[b.ID] != b.Newest {
				daemons, s.listedFor[b.ID] = append(daemons, b.To), b.Newest
			}
		}
	}
	return daemons
}

// glance is a question for the resources that jobs have touched lately and that a daemon does not list yet.
type glance struct {
	ids   []string
	since time.Time // the end of the last of those jobs
}

// glances returns those that are wanted now, and when one that is put off will be.
func (w *world) glances() (_ map[int64]*glance, next time.Time) {
	all, byKey := map[int64]*glance{}, make(map[string]*copies.Content, len(w.contents))
	for _, c := range w.contents {
		byKey[c.Key] = c
	}
	add := func(no int64, id string, since time.Time) {
		if m := w.machines[no]; m == nil || !m.Online {
			return
		}
		if all[no] == nil {
			all[no] = &glance{}
		}
		g := all[no]
		if len(g.ids) < maxGlance && !slices.Contains(g.ids, id) {
			g.ids = append(g.ids, id)
		}
		g.since = clock.Later(g.since, since)
	}
	for no, u := range w.unhashed { // a changed folder is listed again only once it is hashed
		for _, r := range u.Named {
			if w.awaited(no, r) {
				add(no, r.GetResource().GetResourceId(), w.listed[no])
			}
		}
	}
	for key, list := range w.attempts {
		for _, a := range list {
			c := byKey[key]
			no := w.unlisted(a, c)
			if commit := w.commits.OfJob(a.jobNo); no == a.targetNo && commit != nil {
				made := w.folders.byID[spot{no, commit.Copy.GetResourceId()}].Copy
				if until := a.endedAt.Add(afterRelisting); made != nil && made.Relisting && w.now.Before(until) {
					next = clock.Sooner(next, until)
					continue
				}
				add(no, commit.Copy.GetResourceId(), a.endedAt)
			} else if no == a.sourceNo {
				add(no, a.resourceID, a.endedAt)
			}
		}
	}
	return all, next
}

// awaited reports an unhashed folder that an enabled policy selects, or that may be the copy of one.
func (w *world) awaited(daemonNo int64, r *pb.ResourceSummary) bool {
	return slices.ContainsFunc(w.policies, func(p *Policy) bool {
		source := w.machine(p.Rule.Source).No == daemonNo
		return p.Enabled && (!p.Rule.Refresh || p.Rule.evictsFolders()) && (source && p.Rule.Selection.Fits(r) ||
			!source && (len(w.folders.byName[inventory.NameOf(r)]) > 0 || len(w.folders.byCopy[spot{daemonNo, r.GetResource().GetResourceId()}]) > 0))
	})
}

// glanceAt asks for what jobs have touched: at once, and then at doubling intervals. It returns when it is due again.
func (s *Service) glanceAt(ctx context.Context, w *world) (next time.Time) {
	wanted, next := w.glances()
	for no, g := range wanted {
		last := s.lastGlance[no]
		if !last.Add(max(last.Sub(g.since), firstGlance)).After(w.now) {
			last, s.lastGlance[no] = w.now, w.now
			_ = s.ask(ctx, w.machines[no].ID, inventory.ResourcesQuery(g.ids...)) // an answer wakes the next turn; without one it is asked again
		}
		next = clock.Sooner(next, last.Add(max(last.Sub(g.since), firstGlance)))
	}
	return next
}
