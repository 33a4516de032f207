package batch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/loop"
	"signalbox/store"
)

const (
	// patience is how long a preview waits in all for content that is chosen and still being read.
	patience = 10 * time.Minute
	// hashedInTime is more than a disk gives within patience: nobody is kept waiting for that.
	hashedInTime = 100 << 30
)

// askAgain lies between two questions to a daemon that is still reading.
var askAgain = loop.Backoff{Initial: 50 * time.Millisecond, Cap: 15 * time.Second}

// listed returns what the source has told of.
func (p *previewer) listed(ctx context.Context) (all []*pb.ResourceSummary, err error) {
	for token := ""; ; {
		page, err := p.o.Inventory.Resources(ctx, inventory.Filter{DaemonNo: p.source.No}, token, inventory.MaxPage)
		if err != nil {
			return nil, err
		}
		for _, r := range page.Resources {
			all = append(all, r.Summary)
		}
		if token = page.Next; token == "" {
			return all, nil
		}
	}
}

// chosen asks the source, and chooses among what it lists and what it has yet to hash. unnamed: it has more to hash than it could name.
func (p *previewer) chosen(ctx context.Context) (_ []choice, unnamed bool, err error) {
	if err := inventory.Fetch(ctx, p.o.Inventory, p.source.ID, inventory.ResourcesQuery(), pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW); err != nil {
		return nil, false, err
	}
	// In this order: what another question gets listed meanwhile is in both, and not in neither.
	var u inventory.Unhashed
	if err := p.o.Store.View(ctx, func(tx store.Reader) (err error) { u, err = inventory.SelectUnhashed(tx, p.source.No); return err }); err != nil {
		return nil, false, err
	}
	all, err := p.listed(ctx)
	ids := make(map[string]bool, len(all))
	for _, r := range all {
		ids[r.GetResource().GetResourceId()] = true
	}
	u.Named = slices.DeleteFunc(u.Named, func(r *pb.ResourceSummary) bool { return ids[r.GetResource().GetResourceId()] })
	return p.wish.Selection.choose(append(all, u.Named...)), u.Others > 0, err
}

// awaitChosen gives the source time to hash what is chosen.
func (p *previewer) awaitChosen(ctx context.Context) ([]choice, error) {
	until := p.o.Clock.Now().Add(patience)
	for n := 0; ; n++ {
		chosen, unnamed, err := p.chosen(ctx)
		mayLack := unnamed && (len(chosen) == 0 || slices.ContainsFunc(chosen, func(c choice) bool { return c.resource == nil }))
		if err != nil || !mayLack && !worthWaiting(chosen) || !p.o.Clock.Now().Before(until) {
			return chosen, err
		}
		loop.Sleep(ctx, p.o.Clock, askAgain.Delay(n))
	}
}

func (c choice) unhashed() bool {
	return c.resource != nil && !archive.Identified(c.resource.GetResource().GetIdentity())
}

// worthWaiting reports that something is not hashed yet, and that it may be in time.
func worthWaiting(chosen []choice) bool {
	var bytes uint64
	for _, c := range chosen {
		if c.unhashed() {
			bytes += min(c.resource.GetLogicalBytes(), hashedInTime+1)
		}
	}
	return slices.ContainsFunc(chosen, choice.unhashed) && bytes <= hashedInTime
}

// gaps tell of what the selection may mean and no item stands for.
func (p *previewer) gaps(tx store.Reader, listed []*pb.ResourceSummary) (list []Remark, err error) {
	s := p.wish.Selection
	u, err := inventory.SelectUnhashed(tx, p.source.No)
	if err != nil {
		return nil, err
	}
	for _, text := range s.Gaps(p.source.Name, u, listed) {
		list = append(list, Remark{Text: text})
	}
	return list, nil
}

// Gaps says what a daemon may have that is meant by the selection and cannot be chosen. A line of names is never passed over in
// silence, and content without a torrent has no labels.
func (s Selection) Gaps(daemon string, u inventory.Unhashed, listed []*pb.ResourceSummary) (gaps []string) {
	if len(s.Names) > 0 {
		return nil
	}
	switch {
	case len(s.Trackers) > 0 && !slices.ContainsFunc(listed, func(r *pb.ResourceSummary) bool { return len(r.GetTrackers()) > 0 }):
		gaps = append(gaps, fmt.Sprintf("daemon %s reports no trackers: it has no torrent with one", daemon))
	case len(s.Labels)+len(s.Categories)+len(s.Trackers) > 0:
	case u.Others > 0:
		gaps = append(gaps, fmt.Sprintf("daemon %s has %d more resources to hash than it could name; they are left out until it has", daemon, u.Others))
	}
	for _, pattern := range s.Exclude {
		if !slices.ContainsFunc(slices.Concat(listed, u.Named), func(r *pb.ResourceSummary) bool { return excludes(pattern, r) }) {
			gaps = append(gaps, fmt.Sprintf("the pattern %q excludes nothing at daemon %s; it applies to whole torrents and folders, not to files in them",
				pattern, daemon))
		}
	}
	placeless := slices.DeleteFunc(slices.Clone(listed), func(r *pb.ResourceSummary) bool {
		return r.GetContentRootId() != "" || len(s.Paths) > 0 || !s.FitsTorrent(r)
	})
	if len(placeless) > 0 {
		gaps = append(gaps, fmt.Sprintf("torrents with no content in a content root of daemon %s are left out: %d, such as %s", daemon, len(placeless),
			inventory.NameOf(placeless[0])))
	}
	return gaps
}

// nameNamesakesByPath tells items of one name apart. They are in the order of the choices.
func nameNamesakesByPath(items []Item, chosen []choice) {
	uses := map[string]int{}
	for i := range items {
		uses[items[i].Name]++
	}
	for i, c := range chosen {
		if c.resource != nil && uses[items[i].Name] > 1 {
			items[i].Name = PathOf(c.resource)
		}
	}
}
