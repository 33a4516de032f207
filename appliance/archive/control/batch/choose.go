package batch

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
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
	// maxMisses is after how many names that it does not know a daemon is asked for no more.
	maxMisses = 50
)

// askAgain lies between two questions to a daemon that is still reading.
var askAgain = loop.Backoff{Initial: 50 * time.Millisecond, Cap: 15 * time.Second}

func (p *previewer) ask(ctx context.Context, filter *pb.ResourceFilter, purpose pb.InventoryPurpose) error {
	_, wait, err := p.o.Inventory.Query(ctx, p.source.ID, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_RESOURCES, Filter: filter}, purpose)
	if err == nil {
		_, err = wait(ctx)
	}
	return err
}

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

// chosen asks the source, and chooses among what it lists and what it has yet to hash.
func (p *previewer) chosen(ctx context.Context) ([]choice, error) {
	if err := p.ask(ctx, nil, pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW); err != nil {
		return nil, err
	}
	// In this order: what another question gets listed meanwhile is in both, and not in neither.
	var u inventory.Unhashed
	if err := p.o.Store.View(ctx, func(tx store.Reader) (err error) { u, err = inventory.SelectUnhashed(tx, p.source.No); return err }); err != nil {
		return nil, err
	}
	all, err := p.listed(ctx)
	ids := make(map[string]bool, len(all))
	for _, r := range all {
		ids[r.GetResource().GetResourceId()] = true
	}
	u.Named = slices.DeleteFunc(u.Named, func(r *pb.ResourceSummary) bool { return ids[r.GetResource().GetResourceId()] })
	return p.wish.Selection.choose(append(all, u.Named...)), err
}

// awaitChosen gives the source time to hash what is chosen.
func (p *previewer) awaitChosen(ctx context.Context) ([]choice, error) {
	until := p.o.Clock.Now().Add(patience)
	chosen, err := p.chosen(ctx)
	for n := 0; err == nil && worthWaiting(chosen) && p.o.Clock.Now().Before(until); n++ {
		loop.Sleep(ctx, p.o.Clock, askAgain.Delay(n))
		chosen, err = p.chosen(ctx)
	}
	names := unlisted(p.wish.Selection, chosen)
	if err != nil || len(names) == 0 {
		return chosen, err
	}
	if err := p.awaitReading(ctx, names, until); err != nil {
		return nil, err
	}
	return p.chosen(ctx)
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

// unlisted are the names that the selection spells out and the inventory may lack only because they are not read yet.
func unlisted(s Selection, chosen []choice) (names []string) {
	for _, c := range chosen {
		if c.resource == nil && c.several == "" {
			names = append(names, path.Base(strings.ReplaceAll(bareName(c.line), `\`, "/")))
		}
	}
	for _, p := range s.Paths {
		found := slices.ContainsFunc(chosen, func(c choice) bool { return c.resource != nil && archive.Below(PathOf(c.resource), p) })
		if !found && strings.Contains(p, "/") {
			names = append(names, path.Base(p))
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return len(name) > 255 })
}

// awaitReading asks for each name, which a daemon answers with BUSY for as long as it reads content of that name. It
// is for what a list had no room to name.
func (p *previewer) awaitReading(ctx context.Context, names []string, until time.Time) error {
	for n, misses := 0, 0; len(names) > 0 && misses < maxMisses && p.o.Clock.Now().Before(until); {
		var failed *inventory.QueryError
		err := p.ask(ctx, &pb.ResourceFilter{Text: names[0]}, pb.InventoryPurpose_INVENTORY_PURPOSE_PREFLIGHT)
		switch {
		case err == nil:
			names, misses = names[1:], misses+1
		case errors.As(err, &failed) && failed.Detail.GetCode() == pb.ErrorCode_ERROR_CODE_BUSY:
			loop.Sleep(ctx, p.o.Clock, askAgain.Delay(n))
			n, misses = n+1, 0
		default:
			return err
		}
	}
	return nil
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
