package policy

import (
	"context"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/kit/loop"
)

// No copy of a folder can keep a hard link to another folder, or a symbolic link whose name is taken at the target. So the target
// records these for the root, and the restore of a directory makes them again.

// linkNews is what a target is to know of the links of a source root.
type linkNews struct {
	// folders have the revisions of those at the top whose links count, by their names.
	folders map[string]string
	// inDoubt: a folder is missing or held, so a link that is gone may have been lost rather than removed.
	inDoubt bool
}

// recordedLinks is the outcome of the last try for one root.
type recordedLinks struct {
	revision [sha256.Size]byte
	inDoubt  bool
	isCut    bool
	failure  recordFailure
}

func (r recordedLinks) has(news *linkNews) bool {
	return r.revision == news.revision() && (news.inDoubt || !r.inDoubt)
}

func (n *linkNews) revision() [sha256.Size]byte {
	return sha256.Sum256(fmt.Append(nil, n.folders)) // which prints a map in the order of its keys
}

// linkNews leaves out a source that is hashing, since its list lacks folders then.
func (w *world) linkNews(target *batch.Machine, origins []originNews) map[rootPair]*linkNews {
	all, policies := map[rootPair]*linkNews{}, map[rootPair]map[int64]bool{}
	for _, n := range origins {
		pair, no := n.rootPair(), n.original.DaemonNo
		if n.comparison == nil || !w.machines[no].Online || !w.can(no, archive.CapVersions) || w.unhashed[no].Count() > 0 {
			continue
		}
		if all[pair] == nil {
			all[pair], policies[pair] = &linkNews{folders: map[string]string{}}, map[int64]bool{}
		}
		policies[pair][n.comparison.PolicyNo] = true
		all[pair].inDoubt = all[pair].inDoubt || !n.present && !n.gone
	}
	for pair, news := range all {
		mirrored := false
		for _, p := range w.policies {
			if policies[pair][p.No] && p.Enabled && p.Rule.mirrors() {
				mirrored = true
				news.inDoubt = news.inDoubt || p.Unmet > 0 && p.troubles[refreshHeld].Count > 0
				w.addLinkedFolders(news, p, pair.source, target)
			}
		}
		if !mirrored {
			delete(all, pair)
		}
	}
	return all
}

func (w *world) addLinkedFolders(news *linkNews, p *Policy, root copies.Location, target *batch.Machine) {
	var pl *planner
	for at, m := range w.folders.byID {
		s := m.Copy.Summary
		if at.daemonNo != root.DaemonNo || s.GetLinksRevision() == "" || s.GetContentRootId() != root.Path || !p.selects(m.Copy) {
			continue
		}
		revision := s.GetLinksRevision()
		if archive.IsLink(s) {
			if pl == nil {
				pl = w.within(p).planner(p)
			}
			if pl.namesake(m.Copy) == "" && pl.bareObstacle(m.Copy, target) == "" { // it has a copy of its own
				continue
			}
			revision += s.GetAttributesRevision()
		}
		_, name, _ := strings.Cut(m.Copy.Location().Path, "/")
		news.folders[name] = revision
	}
}

// recordLinks sends a target the links of each root that have changed. It returns when it is due again.
func (s *Service) recordLinks(ctx context.Context, w *world, to *batch.Machine, origins []originNews, recorded map[rootPair]recordedLinks) (next time.Time) {
	for pair, news := range w.linkNews(to, origins) {
		if recorded[pair].has(news) {
			continue
		}
		outcome := recordedLinks{failure: recorded[pair].failure}
		next = batch.Earlier(next, outcome.failure.try(w.now, func() (err error) {
			outcome.isCut, err = s.sendLinks(ctx, w, to, pair, news)
			return err
		}))
		if outcome.failure.tries == 0 {
			outcome.revision, outcome.inDoubt = news.revision(), news.inDoubt
		}
		recorded[pair] = outcome
	}
	return next
}

func (s *Service) sendLinks(ctx context.Context, w *world, to *batch.Machine, pair rootPair, news *linkNews) (isCut bool, _ error) {
	defer loop.Idle(s.o.Clock)()
	source := w.machines[pair.source.DaemonNo]
	var links []*pb.RootLink
	if len(news.folders) > 0 {
		listCtx, cancel := context.WithTimeout(ctx, lookPatience)
		defer cancel()
		listed, err := s.o.Inventory.Links(listCtx, source.ID, &pb.LinkRequest{Action: pb.LinkAction_LINK_ACTION_LIST, RootId: pair.source.Path},
			pb.InventoryPurpose_INVENTORY_PURPOSE_JOB_MONITORING)
		if err != nil {
			return false, err
		}
		links, isCut = news.toRecord(listed)
	}
	sent := 0
	for _, part := range archive.LinkParts(links) {
		q := &pb.LinkRequest{Action: pb.LinkAction_LINK_ACTION_RECORD, RootId: pair.rootID, Daemon: source.Name, SourceRootId: pair.source.Path,
			At: timestamppb.New(w.now), Links: part, Offset: uint32(sent), More: sent+len(part) < len(links), AddOnly: news.inDoubt}
		if err := s.ask(ctx, to.ID, inventory.LinkQuery(q)); err != nil {
			return false, err
		}
		sent += len(part)
	}
	return isCut, nil
}

// toRecord judges the cut by the source's list, which selected may shorten. A record of more than archive.MaxRootLinks has restores warn.
func (n *linkNews) toRecord(listed []*pb.RootLink) (links []*pb.RootLink, isCut bool) {
	hard := 0
	for _, l := range listed {
		if l.GetSameAs() != "" {
			hard++
		}
	}
	links = n.selected(listed)
	return links[:min(len(links), archive.MaxRootLinks+1)], max(hard, len(links)) > archive.MaxRootLinks
}

// selected keeps the names of other folders from the target. A file whose first name is in one of those gets another.
func (n *linkNews) selected(listed []*pb.RootLink) (links []*pb.RootLink) {
	counts := func(name string) bool {
		top, _, _ := strings.Cut(name, "/")
		return n.folders[top] != ""
	}
	standIns := map[string]string{}
	for _, l := range listed {
		switch first := l.GetSameAs(); {
		case !counts(l.GetPath()):
		case first == "" || counts(first):
			links = append(links, l)
		case standIns[first] == "":
			standIns[first] = l.GetPath()
		default:
			links = append(links, &pb.RootLink{Path: l.GetPath(), SameAs: standIns[first]})
		}
	}
	return links
}
