package batch

import (
	"context"
	"path"
	"slices"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/preflight"
)

// placeOf is where a transfer puts its item below the target's root.
func placeOf(it *Item) string {
	return "/" + path.Join(it.Request.Destination.GetRelativeDir(), it.Name)
}

// sharesPlace reports whether the place of an item is taken by a member of its group, which is no conflict.
func (p *previewer) sharesPlace(it *Item, v *preflight.Preview) bool {
	return slices.ContainsFunc(v.Summary.Group, func(m preflight.GroupMember) bool {
		other := p.items[m.ResourceID]
		return other != nil && other.State != Unchecked && placeOf(other) == placeOf(it)
	})
}

// discount takes the bytes that earlier items will have brought out of what an item needs.
func (p *previewer) discount(a *Agreed, v *preflight.Preview) {
	a.Saved = min(a.Carried, v.SavedAfter(func(id string) bool { return p.items[id] != nil && p.items[id].State == Queued }))
	for i := range a.Needs {
		a.Needs[i].Bytes -= min(a.Needs[i].Bytes, a.Saved)
	}
}

// noteGroup records the members that the eviction of a move waits for.
func (p *previewer) noteGroup(a *Agreed, v *preflight.Preview) {
	if p.wish.Operation != Move {
		return
	}
	for _, m := range v.Summary.Group {
		a.Group = append(a.Group, m.ResourceID)
	}
}

// restOfGroup makes items of the members that the batch lacks, so that a group is copied, moved or evicted as a whole.
func (p *previewer) restOfGroup(ctx context.Context, it *Item, group []preflight.GroupMember) (more []*Item, err error) {
	if it.State == Refused || p.wish.Operation == Adopt || p.wish.Operation == Refresh {
		return nil, nil
	}
	for _, m := range group {
		if p.items[m.ResourceID] != nil {
			continue
		}
		if p.resources == nil {
			if p.resources, err = p.listed(ctx); err != nil {
				return nil, err
			}
		}
		if i := slices.IndexFunc(p.resources, func(r *pb.ResourceSummary) bool { return r.GetResource().GetResourceId() == m.ResourceID }); i >= 0 &&
			!p.wish.Selection.Excludes(p.resources[i]) {
			member := p.item(choice{resource: p.resources[i]}, map[string]string{})
			p.items[m.ResourceID], more = &member, append(more, &member)
		}
	}
	return more, nil
}
