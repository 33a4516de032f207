package policy

import (
	"cmp"
	"context"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/backups"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

const (
	// restEach is the pause after a plan, for each piece of content. A plan reads all content, so this keeps its share of the
	// processor the same in any library while jobs end all the time. The queue goes on meanwhile, and Admit judges each item anew.
	restEach = 10 * time.Millisecond
	// slice is how many items one transaction adds or drops.
	slice = 250
)

// Run carries out the enabled policies until ctx ends.
func (s *Service) Run(ctx context.Context) error {
	hint := make(chan struct{}, 1)
	again := func() { wake.Hint(hint) }
	for _, key := range []any{batch.Key{}, archive.JobStatesKey{}, archive.DaemonsKey{}, copies.AbsencesKey{}, copies.ComparisonsKey{}, backups.Key{}} {
		defer s.o.Hub.Notify(key, again).Stop()
	}
	loop.Loop{Clock: s.o.Clock, Hint: hint, Trouble: s.o.Trouble, Pause: 5 * time.Second, MaxPause: 5 * time.Minute,
		Turn: func(ctx context.Context, _ bool) (time.Time, error) { return s.turn(ctx, again) }}.Run(ctx)
	for _, w := range s.watches {
		w.Stop()
	}
	clear(s.watches)
	return nil
}

func (s *Service) turn(ctx context.Context, wake func()) (next time.Time, err error) {
	var w *world
	if err := s.o.Store.View(ctx, func(tx store.Reader) error {
		enabled, err := anyEnabled(tx)
		if enabled {
			w, err = loadPolicies(tx)
		}
		return err
	}); err != nil || w == nil {
		return next, err
	}
	for no := range w.machines {
		if s.watches[no] == nil {
			s.watches[no] = s.o.Hub.Notify(inventory.ViewKey{DaemonNo: no}, wake)
		}
	}
	daemons, _ := s.stale(w)
	s.lookAndNote(ctx, daemons)
	if w, err = s.load(ctx, anyWorld); err != nil {
		return next, err
	}
	if err := s.o.Copies.Want(ctx, w.unwished); err != nil {
		return next, err
	}
	if err := s.holdDue(ctx, w); err != nil {
		return next, err
	}
	if daemons, next = s.stale(w); len(daemons) > 0 {
		next = w.now.Add(firstLook)
	}
	for _, p := range w.policies {
		if !p.Enabled {
			continue
		}
		plan := w.plan(p)
		for i := range plan.Decisions {
			next = clock.Sooner(next, plan.Decisions[i].RetryAt)
		}
		if err := s.carryOut(ctx, w, p, plan); err != nil {
			return next, err
		}
	}
	if len(w.backups) > 0 { // some troubles begin with time alone
		next = clock.Sooner(next, w.now.Add(time.Hour))
	}
	s.look(ctx, s.written(w))
	next = clock.Sooner(next, s.glanceAt(ctx, w))
	s.rest(ctx, time.Duration(len(w.contents))*restEach)
	return next, nil
}

// lookAndNote notes the daemons that did not respond, so that they are not asked again at once.
func (s *Service) lookAndNote(ctx context.Context, daemons []*batch.Machine) {
	for i, err := range s.look(ctx, daemons) {
		if err != nil {
			s.failedLook[daemons[i].No] = s.o.Clock.Now()
		}
	}
}

// rest ends early when a user changes a policy.
func (s *Service) rest(ctx context.Context, d time.Duration) {
	timer := s.o.Clock.NewTimer(d)
	defer timer.Stop()
	loop.Wait(ctx, s.o.Clock, timer.C(), s.changed, nil)
}

// difference is what makes the policy's queued items equal to the steps of its plan.
func (w *world) difference(p *Policy, plan Plan) (drop []int64, add []batch.Item) {
	keep := map[int64]bool{}
	for _, d := range plan.Decisions {
		s, list := d.Step, w.attempts[d.Key]
		for _, a := range list { // the preview of an item lists its folder anew, which must not drop the item
			keep[a.itemNo] = d.comparing && a.operation == transfer
		}
		if s == nil {
			continue
		}
		if i := slices.IndexFunc(list, func(a attempt) bool {
			return a.policyNo == p.No && a.state == batch.Queued && a.operation == s.Request.Operation && a.sourceNo == s.Source.No &&
				a.targetNo == s.Target.No && a.resourceID == s.Request.ResourceID && a.addOnly == s.Request.AddOnly
		}); i >= 0 {
			keep[list[i].itemNo] = true
			continue
		}
		add = append(add, batch.Item{BatchNo: p.No, Name: d.Name, SourceNo: s.Source.No, TargetNo: s.Target.No, Request: s.Request, Content: d.Key,
			Bytes: d.Bytes, Root: s.Root, RootBytes: s.Bytes})
	}
	for _, list := range w.attempts {
		for _, a := range list {
			if a.policyNo == p.No && a.state == batch.Queued && !keep[a.itemNo] && !w.awaitsHashing(a) {
				drop = append(drop, a.itemNo)
			}
		}
	}
	return drop, add
}

// awaitsHashing reports the transfer of a folder that has changed again. One that is in use would otherwise never get its turn.
func (w *world) awaitsHashing(a attempt) bool {
	return a.operation == transfer && isFolderKey(a.key) && w.folders.byID[spot{a.sourceNo, a.resourceID}].Copy == nil &&
		w.unhashed[a.sourceNo].MayHave(a.resourceID)
}

// write does nothing if a user has changed the policy since it was read.
func (s *Service) write(ctx context.Context, p *Policy, fn func(*store.Tx, *Policy) error) error {
	return s.update(ctx, func(tx *store.Tx, now *world) error {
		if current, err := now.find(p.ID.String()); err == nil && current.Enabled && current.Revision == p.Revision {
			return fn(tx, current)
		}
		return nil
	})
}

// carryOut writes only what differs, since each write wakes the next plan.
func (s *Service) carryOut(ctx context.Context, w *world, p *Policy, plan Plan) error {
	if err := s.keepBackups(ctx, w, p, plan.pairs); err != nil {
		return err
	}
	for changes := range slices.Chunk(slices.Concat(w.unstored[p.No], w.trackBacklog(p, plan)), slice) {
		if err := s.write(ctx, p, func(tx *store.Tx, _ *Policy) (err error) {
			for _, m := range changes {
				err = cmp.Or(err, putMember(tx, p.No, m))
			}
			return err
		}); err != nil {
			return err
		}
	}
	s.look(ctx, w.unconfirmed(p)) // the response wakes the next plan; without one the regular inventory decides
	drop, add := w.difference(p, plan)
	for len(drop)+len(add) > 0 {
		d := min(len(drop), slice)
		a := min(len(add), slice-d)
		if err := s.write(ctx, p, func(tx *store.Tx, _ *Policy) (err error) {
			for _, no := range drop[:d] {
				err = cmp.Or(err, batch.Drop(tx, p.No, no))
			}
			for _, it := range add[:a] {
				err = cmp.Or(err, batch.Add(tx, it))
			}
			return err
		}); err != nil {
			return err
		}
		drop, add = drop[d:], add[a:]
	}
	return s.recordUnmet(ctx, w, p, plan)
}

// Admit implements batch.Warden. With an eviction it notes which policies go on keeping the content without that copy. The item of a folder
// gets the state that its job copies, or the state that it was queued for would pass for copied.
func (s *Service) Admit(tx *store.Tx, it *batch.Item, jobNo int64, previewed *pb.ResourceIdentity) (bool, error) {
	w, err := loadPolicies(tx)
	if err != nil {
		return false, err
	}
	key, at := it.Content, slices.IndexFunc(w.policies, func(p *Policy) bool { return p.No == it.BatchNo })
	if isFolderKey(key) && it.Request.Operation == transfer && at >= 0 && it.Request.Source == w.policies[at].Rule.Source { // it may have changed since
		it.Content = copies.KeyOf(previewed)
		if key, err = selectFolderKey(tx, it.SourceNo, it.Request.ResourceID); err != nil {
			return false, err
		}
		if key == "" { // and be unhashed again; the preview has just found it, and a copy endangers nothing
			return true, nil
		}
	}
	c, err := contentWithGroup(tx, key)
	if err != nil || c == nil || at < 0 {
		return false, err
	}
	if err := w.loadHistory(tx, c.Key); err != nil {
		return false, err
	}
	stored, err := s.o.Backups.Load(tx)
	for _, b := range stored {
		w.backups = append(w.backups, backups.Status{Backup: b})
	}
	if err != nil || !w.planner(w.policies[at]).admits(c, it) {
		return false, err
	}
	for _, q := range w.policies {
		if it.Request.Operation == evict && w.covers(q, c) {
			err = cmp.Or(err, insertGivenUp(tx, q.No, c.Key, jobNo))
		}
	}
	return err == nil, err
}
