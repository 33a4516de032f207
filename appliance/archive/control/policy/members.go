package policy

import (
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
)

// member is content that a policy has selected at its source. The record outlasts the source's copy, so that the policy goes on
// keeping what a torrent client, a cleaner or a user removes there.
type member struct {
	resourceID string    // at the source; empty in a change: it is a member no more
	missingAt  time.Time // since when the source has not listed it; zero: it does
	dropped    bool
	fate       fate
	behindAt   time.Time // since when it has waited for a copy; zero: it does not
}

// memberChange is the new record of the content of a key.
type memberChange struct {
	key string
	member
	inherited bool // from the folder that it is a copy of
}

// dropped reports content that the policy selected, that its source no longer has, and that another daemon has.
func (w *world) dropped(p *Policy, c *copies.Content) bool {
	m := w.members[heldKey{p.No, c.Key}]
	return m.dropped && len(c.Copies) > 0 && !w.stillHas(p, c)
}

func (w *world) stillHas(p *Policy, c *copies.Content) bool {
	return p.stillAt(c.At(w.machine(p.Rule.Source).No))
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
		_, known := w.members[k]
		changes, w.members[k] = append(changes, memberChange{key, m, !known}), m
		if m.resourceID == "" {
			delete(w.members, k)
		}
	}
	behind := map[string]time.Time{} // by resource, so that an edit does not end the wait
	for k, m := range w.members {
		if k.policyNo == p.No && !m.behindAt.IsZero() {
			behind[m.resourceID] = m.behindAt
		}
	}
	listed, atSource := map[string]*copies.Content{}, map[string]bool{}
	for _, c := range w.contents {
		if len(c.Copies) > 0 {
			listed[c.Key] = c
		}
		source := p.source(c)
		for _, x := range c.Copies {
			if x.DaemonNo == sourceNo && copies.AllBusy(x.Summary) && p.selects(x) { // not an empty folder, which has the same key
				source = x
			}
			if x.DaemonNo == sourceNo && p.stillAt(x) {
				atSource[x.ResourceID] = true
			}
		}
		if source != nil && p.Enabled && !copies.NoContent(source.Summary) && (!p.backsUp(c.Key) || p.Rule.evictsFolders()) {
			set(c.Key, member{resourceID: source.ResourceID, behindAt: behind[source.ResourceID]})
		}
	}
	hashing := false // a copy that is being hashed is in no list
	for _, u := range w.unhashed {
		hashing = hashing || u.Count() > 0
	}
	w.inherit(p, listed, set)
	for k, m := range w.members {
		if k.policyNo != p.No {
			continue
		}
		// The policy keeps the present state of an edited folder, also if the earlier one has lost its copies. Their loss has its own alert.
		wasLostAtSource := m.dropped || slices.ContainsFunc(w.absent[k.content], func(a copies.Absence) bool { return a.DaemonNo == sourceNo })
		isSuperseded := atSource[m.resourceID] && !wasLostAtSource
		switch c := listed[k.content]; {
		case p.backsUp(k.content) && (c == nil || p.source(c) == nil || !p.Rule.evictsFolders()): // the backup has its history
			m = member{}
		case c == nil && (hashing || len(w.absent[k.content]) > 0 && !isSuperseded || w.beingEvicted(k.content)), c != nil && p.source(c) != nil:
			continue
		case c == nil, atSource[m.resourceID], w.stillHas(p, c), w.wasGivenUp(c, sourceNo):
			m = member{} // it is gone everywhere and dismissed, edited into other content, no longer selected, or evicted
		default:
			if m.missingAt.IsZero() {
				m.missingAt = w.now
			}
			m.dropped = m.dropped || isTorrent(c) || sourceNo == 0 ||
				!w.listed[sourceNo].Before(m.missingAt) && !w.unhashed[sourceNo].MayHave(m.resourceID)
		}
		set(k.content, m)
	}
	w.decideFates(p, listed, len(atSource), set)
	return changes
}

// beingEvicted reports a folder whose eviction the server has not seen commit. The source's inventory may already lack it.
func (w *world) beingEvicted(key string) bool {
	j := w.open[strings.TrimPrefix(key, "tree:")]
	return j.evicts && !j.trash
}

// inherit makes members of the copies of a folder that has left the source, where they differ from its last state.
func (w *world) inherit(p *Policy, listed map[string]*copies.Content, set func(string, member)) {
	if len(w.folders.orphans[p.No]) == 0 {
		return
	}
	keys := map[string][]string{} // by resource
	for k, m := range w.members {
		if k.policyNo == p.No && len(w.givenUp[k.content]) == 0 && !w.beingEvicted(k.content) {
			keys[m.resourceID] = append(keys[m.resourceID], k.content)
		}
	}
	for _, r := range w.folders.orphans[p.No] {
		heir := w.folders.byID[spot{r.CopyDaemonNo, r.CopyResourceID}].Content.Key
		for _, key := range keys[r.ResourceID] {
			m, still := w.members[heldKey{p.No, key}]
			if _, known := w.members[heldKey{p.No, heir}]; !known && still {
				set(heir, m)
			}
		}
	}
	for _, r := range w.folders.orphans[p.No] {
		for _, key := range keys[r.ResourceID] {
			if listed[key] == nil && r.Lacking() == 0 {
				set(key, member{})
			}
		}
	}
}

func isTorrent(c *copies.Content) bool {
	return c.Identity.GetInfohashV1()+c.Identity.GetInfohashV2() != ""
}

// unconfirmed returns the source if it has stopped listing a folder since its last full inventory.
func (w *world) unconfirmed(p *Policy) []*batch.Machine {
	source := w.machine(p.Rule.Source)
	if source.Online && slices.ContainsFunc(w.unstored[p.No], func(m memberChange) bool { return !m.dropped && w.listed[source.No].Before(m.missingAt) }) {
		return []*batch.Machine{source}
	}
	return nil
}
