package preflight

import (
	"context"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// A file that was renamed or moved at the source is no loss, so it does not count towards the limit of a policy's refreshes.

const (
	// fewGone is the most small files that are looked for only in the folders that have changed since the copy did.
	fewGone = 3
	// maxMovedTo is the most folders that are searched, and movedWithin how lately they must have changed.
	maxMovedTo  = 20
	movedWithin = 7 * 24 * time.Hour
)

// findMoved pairs the files that a refresh removes with those that it brings, by their digests.
func (c *comparison) findMoved(f *Facts) {
	c.unexplained = map[[32]byte]bool{}
	for _, t := range c.gone {
		if t.Kind == kindRegular && t.Logical > 0 && t.SHA256 != [32]byte{} {
			c.unexplained[t.SHA256] = true
		}
	}
	c.moved = map[[32]byte]bool{}
	c.findMovedOver(f)
	var local []uint32
	for i := 0; len(c.gone) > 0 && i < len(f.SourceTree.Files); i++ {
		s := &f.SourceTree.Files[i]
		if !sameContent(s, c.at.get(s.Path)) && !f.ignores(s) && c.explain(s.SHA256) && f.Requested.Contains(s.Index) {
			local = append(local, s.Index)
		}
	}
	if f.Target.Has(archive.CapFolders) && f.Route.fetched() {
		c.local = archive.Indices(local...)
	}
}

// findMovedOver notes the replaced files whose bytes the source has under another name, as after a log was rotated.
func (c *comparison) findMovedOver(f *Facts) {
	c.replaced = map[[32]byte]bool{}
	for s := range f.requestedFiles {
		if t := c.at.get(s.Path); t != nil && t.Kind == kindRegular && t.SHA256 != [32]byte{} && !sameContent(s, t) {
			c.replaced[t.SHA256] = true
		}
	}
	for s := range f.requestedFiles {
		if c.replaced[s.SHA256] && s.Logical > 0 && !sameContent(s, c.at.get(s.Path)) {
			c.moved[s.SHA256] = true
		}
	}
}

// explain notes that the source has a file with the digest under a new name, and reports whether one has left the copy for it.
func (c *comparison) explain(digest [32]byte) bool {
	if !c.unexplained[digest] {
		return false
	}
	delete(c.unexplained, digest)
	c.moved[digest] = true
	return true
}

// foundElsewhere notes that another folder of the source has a file with the digest. That accounts for a replaced file too, as when
// a folder was renamed and its name is used again.
func (c *comparison) foundElsewhere(digest [32]byte) {
	c.explain(digest)
	if c.replaced[digest] {
		c.moved[digest] = true
	}
}

// findMovedAway looks for the removed files in the source's other folders.
func (p *collector) findMovedAway(ctx context.Context, f *Facts) error {
	c := f.compared
	if !f.OfPolicy || c == nil || len(c.unexplained) == 0 {
		return nil
	}
	ids, unselected, sinceCopy, err := p.changedLately(ctx, f)
	few := len(c.unexplained) <= fewGone && len(c.unexplained)*10 < len(c.tree.Files)
	if few && !slices.ContainsFunc(c.gone, c.worthASearch) {
		ids = slices.DeleteFunc(ids, func(id string) bool { return !sinceCopy[id] })
	}
	for _, id := range ids[:min(len(ids), maxMovedTo)] {
		if err != nil || len(c.unexplained) == 0 {
			break
		}
		var tree *Tree
		tree, _, err = p.tree(ctx, &f.Source, id) // one that cannot be read explains nothing
		if !tree.plain() {
			continue
		}
		for i := range tree.Files {
			if !unselected[id] && !f.ignores(&tree.Files[i]) {
				c.foundElsewhere(tree.Files[i].SHA256)
			}
		}
		c.findAlteredIn(tree, sinceCopy[id])
	}
	return err
}

// changedLately lists the source's other folders that may have got files, the likeliest first. It also says which of them get no
// copy, and which have changed since the copy did.
func (p *collector) changedLately(ctx context.Context, f *Facts) (ids []string, unselected, sinceCopy map[string]bool, err error) {
	listed, _, err := p.seen(ctx, &f.Source, nil, inventory.Filter{})
	if err != nil {
		return nil, nil, nil, err
	}
	var unhashed inventory.Unhashed
	var changed []string
	selected := func(*pb.ResourceSummary) bool { return true }
	if err := p.store.View(ctx, func(tx store.Reader) (err error) {
		// However long ago these have changed, or waiting would end a hold.
		if ids, err = selectHeldFor(tx, f.Resource.GetResource().GetResourceId()); err != nil {
			return err
		}
		if changed, err = selectChangedSince(tx, f.Source.Ref.No, f.Target.Ref.No, f.compared.tree.Header.GetResource().GetResourceId()); err != nil {
			return err
		}
		if p.o.Selected != nil {
			if selected, err = p.o.Selected(tx, f.Source.Ref.ID); err != nil {
				return err
			}
		}
		unhashed, err = inventory.SelectUnhashed(tx, f.Source.Ref.No)
		return err
	}); err != nil {
		return nil, nil, nil, err
	}
	searched := append([]string{f.Resource.GetResource().GetResourceId()}, ids...)
	other := func(s *pb.ResourceSummary) bool {
		id := s.GetResource().GetIdentity()
		return id.GetInfohashV1()+id.GetInfohashV2() == "" && !known.IsLitter(s) && !slices.Contains(searched, s.GetResource().GetResourceId())
	}
	unselected = map[string]bool{}
	for _, s := range unhashed.Named {
		unselected[s.GetResource().GetResourceId()] = !selected(s)
		if other(s) {
			ids = append(ids, s.GetResource().GetResourceId())
		}
	}
	sinceCopy = map[string]bool{}
	for _, id := range slices.Concat(ids, changed) {
		sinceCopy[id] = true
	}
	type fetch struct {
		id string
		at time.Time
	}
	var fetched []fetch
	for _, r := range listed {
		if !other(r.Summary) {
			continue
		}
		ref := r.Summary.GetResource()
		unselected[ref.GetResourceId()] = !selected(r.Summary)
		switch stored, err := p.o.Inventory.Tree(ctx, f.Source.Ref.ID, ref.GetResourceId()); {
		case err != nil && !fault.Is(err, fault.NotFound):
			return nil, nil, nil, err
		case err != nil || !archive.IdentityMatch(stored.Header.GetResource().GetIdentity(), ref.GetIdentity()):
			ids = append(ids, ref.GetResourceId())
		case p.o.Clock.Now().Sub(stored.FetchedAt) < movedWithin || sinceCopy[ref.GetResourceId()]:
			fetched = append(fetched, fetch{ref.GetResourceId(), stored.FetchedAt})
		}
	}
	slices.SortFunc(fetched, func(a, b fetch) int { return b.at.Compare(a.at) })
	for _, r := range fetched {
		ids = append(ids, r.id)
	}
	return ids, unselected, sinceCopy, nil
}

// local are the files of the delta that are not sent.
func (f *Facts) local() archive.IndexSet {
	if f.compared == nil {
		return archive.IndexSet{}
	}
	return f.compared.local
}
