package policy

import (
	"slices"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
)

// member is content that a policy has selected at its source. The record outlasts the source's copy, so that the policy goes on
// keeping what a torrent client, a cleaner or a user removes there.
type member struct {
	resourceID string    // at the source; empty in a change: it is a member no more
	missingAt  time.Time // since when the source has not listed it; zero: it does
	dropped    bool
}

// memberChange is the new record of the content of a key.
type memberChange struct {
	key string
	member
}

// dropped reports content that the policy selected, that its source no longer has, and that another daemon has.
func (w *world) dropped(p *Policy, c *copies.Content) bool {
	return w.members[heldKey{p.No, c.Key}].dropped && len(c.Copies) > 0 && !p.stillAt(c.At(w.machine(p.Rule.Source).No))
}

// stillAt reports whether the source has content as this copy, which may be nil. A torrent that the rule would still choose,
// had it not left the content roots, is as good as dropped.
func (p *Policy) stillAt(x *copies.Copy) bool {
	return x != nil && !(x.Outside() && p.Rule.Selection.FitsTorrent(x.Summary))
}

// track brings the policy's members up to date with the inventories, and returns what is to be stored.
func (w *world) track(p *Policy) (changes []memberChange) {
	sourceNo := w.machine(p.Rule.Source).No
	set := func(key string, m member) {
		k := heldKey{p.No, key}
		if w.members[k] == m {
			return
		}
		changes, w.members[k] = append(changes, memberChange{key, m}), m
		if m.resourceID == "" {
			delete(w.members, k)
		}
	}
	listed, atSource := map[string]*copies.Content{}, map[string]bool{}
	for _, c := range w.contents {
		listed[c.Key] = c
		for _, x := range c.Copies {
			if x.DaemonNo == sourceNo && p.stillAt(x) {
				atSource[x.ResourceID] = true
			}
		}
		if x := p.source(c); x != nil && p.Enabled {
			set(c.Key, member{resourceID: x.ResourceID})
		}
	}
	hashing := false // a copy that is being hashed is in no list
	for _, u := range w.unhashed {
		hashing = hashing || u.Count() > 0
	}
	for k, m := range w.members {
		if k.policyNo != p.No {
			continue
		}
		switch c := listed[k.content]; {
		case c == nil && (hashing || len(w.absent[k.content]) > 0), c != nil && p.source(c) != nil:
			continue
		case c == nil, atSource[m.resourceID], p.stillAt(c.At(sourceNo)), w.wasGivenUp(c, sourceNo):
			m = member{} // it is gone everywhere and dismissed, edited into other content, no longer selected, or evicted
		default:
			if m.missingAt.IsZero() {
				m.missingAt = w.now
			}
			m.dropped = m.dropped || isTorrent(c) || sourceNo == 0 ||
				!w.listed[sourceNo].Before(m.missingAt) && !mayBeHashing(w.unhashed[sourceNo], m.resourceID)
		}
		set(k.content, m)
	}
	return changes
}

func isTorrent(c *copies.Content) bool {
	return c.Identity.GetInfohashV1()+c.Identity.GetInfohashV2() != ""
}

// mayBeHashing tells an edited folder from a removed one, which only a full inventory can.
func mayBeHashing(u inventory.Unhashed, resourceID string) bool {
	return u.Others > 0 || slices.ContainsFunc(u.Named, func(r *pb.ResourceSummary) bool { return r.GetResource().GetResourceId() == resourceID })
}

// unconfirmed returns the source if it has stopped listing a folder since its last full inventory.
func (w *world) unconfirmed(p *Policy) []*batch.Machine {
	source := w.machine(p.Rule.Source)
	if source.Online && slices.ContainsFunc(w.unstored[p.No], func(m memberChange) bool { return !m.dropped && w.listed[source.No].Before(m.missingAt) }) {
		return []*batch.Machine{source}
	}
	return nil
}
