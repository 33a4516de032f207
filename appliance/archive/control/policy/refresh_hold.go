package policy

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/term"
	"signalbox/store"
)

// HeldRefresh is a refresh that waits for approval. It belongs to the source's resource and not to its content, so further
// edits do not end it: they only renew its preview.
type HeldRefresh struct {
	Target  string // name of the daemon
	Preview uuid.UUID
	Why     string
	Since   time.Time
	// Root is set for a hold that loose files and small folders of that root share. Its Preview is only the ID to approve.
	Root string

	sourceResource
	targetNo, previewNo int64
	content             string // key of what was previewed
	approved            bool
	takesNew            bool      // new files are copied meanwhile
	passed              bool      // as in change
	takenSince          time.Time // see the function
}

// sourceResource is a resource at the source of a policy.
type sourceResource struct {
	policyNo   int64
	resourceID string
}

func (h *HeldRefresh) problem() string {
	if h.passed {
		return fmt.Sprintf("its copy was refreshed before it was known that %s; restore an earlier version, or accept it with "+term.ApproveRefresh, h.Why)
	}
	return fmt.Sprintf("the refresh of the copy at %s is held: %s; review it with "+term.ApproveRefresh, h.Target, h.Why)
}

// hold makes the content unmet while any of its refreshes waits for approval.
func (d *Decision) hold(list []*HeldRefresh) {
	if len(list) > 0 {
		d.Held, d.Verdict, d.Why = list, Unmet, list[0].problem()
	}
}

// blameCopy says so if a refresh is held because of what has happened to the copy, and not to the source.
func (w *world) blameCopy(d *Decision) {
	if len(d.Held) == 0 {
		return
	}
	for _, r := range w.folders.bySource[d.Held[0].sourceResource] {
		if m := w.machines[r.CopyDaemonNo]; m != nil && r.CopyIsAtFault() {
			d.Why = fmt.Sprintf("the copy at %s was changed outside Signalbox, so look at that machine first; %s", m.Name, d.Why)
		}
	}
}

// refreshHold is nil if the refresh of that copy is neither held nor approved.
func (w *world) refreshHold(of sourceResource, targetNo int64) *HeldRefresh {
	for _, h := range w.refreshHolds[of] {
		if h.targetNo == targetNo {
			return h
		}
	}
	return nil
}

// awaitingApproval lists the held refreshes of a resource.
func (w *world) awaitingApproval(of sourceResource) []*HeldRefresh {
	list := slices.DeleteFunc(slices.Clone(w.refreshHolds[of]), func(h *HeldRefresh) bool { return h.approved })
	if h := w.heldWith[of]; h != nil {
		list = append(list, h)
	}
	return list
}

// heldRefreshes lists those that would bring the content to a copy, or the hold of its root if another file has replaced it.
func (pl *planner) heldRefreshes(c *copies.Content) []*HeldRefresh {
	source := pl.p.source(c)
	if source != nil {
		return pl.awaitingApproval(sourceResource{pl.p.No, source.ResourceID})
	}
	if h := pl.heldWith[sourceResource{pl.p.No, pl.sourceID(c)}]; h != nil && pl.dropped(pl.p, c.Own()) {
		return []*HeldRefresh{h}
	}
	return nil
}

// blockingHold is the hold that rules a step out; nil if none does. Each refresh is judged by itself, but suspect content gets no
// new copies, which would make it look safe.
func (pl *planner) blockingHold(c *copies.Content, s *Step) *HeldRefresh {
	if pl.p.source(c) == nil { // what the source had before is not suspect
		return nil
	}
	for _, h := range pl.heldRefreshes(c) {
		if !s.Request.Refresh || h.Root != "" || h.targetNo == s.Target.No && h.content == c.Key {
			return h
		}
	}
	return nil
}

// addNewFiles narrows a held refresh to the files that its copy lacks. It reports false if there are none, or they must wait too.
func (pl *planner) addNewFiles(c *copies.Content, s *Step, h *HeldRefresh) bool {
	old := pl.occupant(s.Target.No, s.into.Path).Copy
	if !h.takesNew || !s.Request.Refresh || old == nil {
		return false
	}
	r := c.Relation(pl.p.No, pl.p.source(c), old)
	if r == nil || r.Missing.Count == 0 {
		return false
	}
	s.Request.Refresh, s.Request.AddOnly, s.Bytes = false, true, r.Missing.Bytes
	room, known := pl.room(s.Target.No, s.Root)
	return !known || s.Bytes <= room // a lack of space must not hide the hold
}

// isPutBack reports a source that has left the held content for a state that was backed up before the hold. That ends a hold whose
// copy is gone: no comparison could end it, and it forbids a new copy. A restore alone proves too little, as its copy may be encrypted.
func (w *world) isPutBack(source copies.Member, heldContent string, heldAt time.Time) bool {
	return source.Content.Key != heldContent && w.commits.CopiedBy(source.Copy.DaemonNo, source.Copy.Summary.GetResource(), heldAt)
}

// endObsoleteHolds takes out of the world, and returns, the holds that have nothing left to refresh: the copy equals the source
// again, the source or the target daemon is gone, the copy is gone and the source put back, or an approved refresh is no longer needed.
func (w *world) endObsoleteHolds(p *Policy) (ended []*HeldRefresh) {
	if len(w.refreshHolds) == 0 {
		return nil
	}
	selected := map[string]*copies.Content{}
	for _, c := range w.contents {
		source := p.source(c)
		if source != nil {
			selected[source.ResourceID] = c
		}
	}
	members := map[sourceResource]bool{}
	for k, m := range w.members {
		if !m.dropped {
			members[sourceResource{k.policyNo, m.resourceID}] = true
		}
	}
	obsolete := func(h *HeldRefresh) bool {
		c := selected[h.resourceID]
		switch {
		case w.machines[h.targetNo] == nil:
			return true
		case c == nil:
			return !members[h.sourceResource] && !mayBeHashing(w.unhashed[w.machine(p.Rule.Source).No], h.resourceID)
		}
		at := w.destination(p, p.source(c).Location(), w.machines[h.targetNo])
		if _, found := w.planner(p).collision(c, at); found { // no approval would let it run
			return true
		}
		hasCopy := w.occupant(h.targetNo, at.Path).Copy != nil
		if !hasCopy && w.isPutBack(copies.Member{Content: c, Copy: p.source(c)}, h.content, h.Since) {
			return true
		}
		if _, pending := w.comparing[c.Key]; pending {
			return c.At(h.targetNo) != nil
		}
		c = w.scope(p, c)
		behind := slices.ContainsFunc(c.Held, func(r *copies.Relation) bool { return r.CopyDaemonNo == h.targetNo && r.Deleted.Count > 0 })
		behind = behind || h.content == c.Key && w.planner(p).drifted(c, h.targetNo) != nil
		return !behind && (c.At(h.targetNo) != nil || h.approved && w.planner(p).keep(c) == outcome{})
	}
	for of, list := range w.refreshHolds {
		if of.policyNo != p.No {
			continue
		}
		w.refreshHolds[of] = nil
		for _, h := range list {
			if obsolete(h) {
				ended = append(ended, h)
			} else {
				w.refreshHolds[of] = append(w.refreshHolds[of], h)
			}
		}
	}
	return ended
}

// Review implements batch.Warden.
func (s *Service) Review(ctx context.Context, it *batch.Item, preview *preflight.Preview) (held bool, err error) {
	if dropped, err := s.dropIfColliding(ctx, it, preview); err != nil || dropped {
		return dropped, err
	}
	if !it.Request.Refresh && preview.Baseline.Garbled.Count == 0 {
		return false, nil
	}
	h := &HeldRefresh{sourceResource: sourceResource{it.BatchNo, it.Request.ResourceID}, targetNo: it.TargetNo, Since: s.o.Clock.Now()}
	content := copies.KeyOf(preview.Draft.GetSource().GetIdentity())
	var judged *Policy
	var uncopied string
	err = s.o.Store.View(ctx, func(tx store.Reader) error {
		w, err := loadPolicies(tx)
		if err != nil {
			return err
		}
		judged, _ = w.find(it.Request.Origin.Policy.String())
		if judged == nil {
			return nil // it was removed with its queue, so the item cannot start
		}
		h = cmp.Or(w.refreshHold(h.sourceResource, h.targetNo), h)
		h.Why, h.takesNew, h.takenSince = "", false, time.Time{}
		if uncopied, err = uncopiedRisk(tx, judged, h, preview); err != nil || !it.Request.Refresh {
			return err
		}
		source, target := w.nameOf(it.Request.Source), w.nameOf(it.Request.Target)
		if h.Why, err = evictedFiles(tx, h, &preview.Baseline, source, target); err != nil || h.Why != "" {
			return err
		}
		if preview.Baseline.KeepsFiles { // it loses nothing: the former attributes are versions too
			return nil
		}
		withRoot, err := selectHeldChange(tx, h.sourceResource)
		if err != nil {
			return err
		}
		rule := judged.Rule
		// The share of a small folder needs no second approval. A large one was held for its garbled files, whatever else it has lost.
		if withRoot.approved && withRoot.content == content && preview.Baseline.CopyFiles <= fewFiles {
			rule.RefreshLimit = 100
		}
		h.Why, err = refreshRisk(tx, &rule, it.SourceNo, h, preview)
		return err
	})
	if uncopied != "" { // they are the new files that a hold would let pass
		h.Why, h.takesNew = joinReasons(uncopied, h.Why), false
	}
	if err != nil || h.Why == "" {
		return false, err
	}
	h.previewNo, h.content = preview.No, content
	return true, s.update(ctx, func(tx *store.Tx, w *world) error {
		if err := batch.Drop(tx, it.BatchNo, it.No); err != nil {
			return err
		}
		p, _ := w.find(judged.ID.String())
		stored := w.refreshHold(h.sourceResource, h.targetNo)
		if p == nil || p.Revision != judged.Revision || stored != nil && stored.approved != h.approved {
			return nil // a user has decided something meanwhile; the next plan has it judged again
		}
		return s.holdRefresh(tx, w, p, h, it.Name)
	})
}

// holdRefresh stores a hold, and notifies once for all copies of a resource.
func (s *Service) holdRefresh(tx *store.Tx, w *world, p *Policy, h *HeldRefresh, folder string) error {
	if err := putRefreshHold(tx, h); err != nil || len(w.awaitingApproval(h.sourceResource)) > 0 {
		return err
	}
	return s.o.NotifyHeld(tx, p, folder)
}

// endHold is for a transfer that starts: an approval covers one job.
func (w *world) endHold(tx *store.Tx, it *batch.Item) error {
	h := w.refreshHold(sourceResource{it.BatchNo, it.Request.ResourceID}, it.TargetNo)
	if h == nil || it.Request.AddOnly {
		return nil
	}
	it.Agreed.Approved = it.Agreed.Approved || h.approved
	return deleteRefreshHold(tx, h)
}

// Approve lets the held refreshes with these previews run. Conflict: one of them is not, or no longer, that of a held refresh.
func (s *Service) Approve(ctx context.Context, ref string, previews []uuid.UUID) error {
	if len(previews) == 0 {
		return fault.Field("previews", "must name the preview of at least one held refresh")
	}
	w, err := s.load(ctx, anyWorld)
	if err != nil {
		return err
	}
	return s.change(ctx, ref, func(tx *store.Tx, _ *world, p *Policy) error {
		others, err := w.approveRoots(tx, p.No, previews)
		if err != nil {
			return err
		}
		for _, id := range others {
			found, err := approveRefreshHold(tx, p.No, id)
			if err != nil {
				return err
			}
			if !found {
				return fault.New(fault.Conflict, "no held refresh has preview %s; the source may have changed again, so review the policy once more", id)
			}
		}
		return nil
	})
}
