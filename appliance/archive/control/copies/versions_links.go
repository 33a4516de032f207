package copies

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/human"
)

// LinkRecord names the links that a target has recorded of a source root at a time.
type LinkRecord struct {
	Keeper     uuid.UUID `json:"keeper"`
	Root       string    `json:"root"` // of the keeper
	Daemon     string    `json:"daemon"`
	SourceRoot string    `json:"source_root"`
	At         time.Time `json:"at"`
}

// Request recalls them.
func (r LinkRecord) Request() *pb.LinkRequest {
	return &pb.LinkRequest{Action: pb.LinkAction_LINK_ACTION_RECALL, RootId: r.Root, Daemon: r.Daemon, SourceRootId: r.SourceRoot,
		At: timestamppb.New(r.At)}
}

// LinkRestore is the links that a root of the destination is to have once its folders are back.
type LinkRestore struct {
	Record LinkRecord
	Root   string
	Count  int
	Differ bool // from those that it has now

	inPlace map[string]bool // the symbolic links that it has already
}

// addLinks asks for the links of each root, and says where they cannot come back.
func (s *Service) addLinks(ctx context.Context, c *catalog, r *Restoration, w RestoreWish) error {
	ids, best := bestKeepers(r, w.At)
	for _, id := range ids {
		k := best[id]
		knows, err := s.can(ctx, k.Daemon, archive.CapVersions)
		if err != nil {
			return err
		}
		source := c.machine(k.home.DaemonNo)
		if !knows || !k.Daemon.Online || !k.isCopy() || source == nil || id == "" {
			continue
		}
		x := LinkRestore{Root: id, Record: LinkRecord{Keeper: k.Daemon.ID, Root: k.Summary.GetContentRootId(),
			Daemon: cmp.Or(k.recorded.GetDaemon(), source.Name), At: cmp.Or(w.At, archive.Latest)}}
		x.Record.SourceRoot, _ = k.home.Dir()
		warn := func(why string) {
			r.Warnings = append(r.Warnings, fmt.Sprintf("links between the folders of %s %s", c.label(Location{r.To.No, id}), why))
		}
		links, err := s.askLinks(ctx, k.Daemon, x.Record.Request())
		if err != nil {
			warn("do not come back, because " + k.Daemon.Name + " could not list them: " + err.Error())
		}
		if len(links) == 0 {
			continue
		}
		canMake, err := s.can(ctx, r.To, archive.CapVersions)
		if err != nil {
			return err
		}
		if !canMake {
			warn("do not come back, because its daemon has a torrent client")
			continue
		}
		if len(links) > archive.MaxRootLinks {
			warn("come back only in part, because no more than " + human.Count(archive.MaxRootLinks, "link") + " are recorded")
		}
		if w.At.IsZero() { // the record goes on while the folders come back, at first without their links
			newest := slices.MaxFunc(links, func(a, b *pb.RootLink) int { return a.GetSince().AsTime().Compare(b.GetSince().AsTime()) })
			x.Record.At = latestOf(s.o.Clock.Now(), newest.GetSince().AsTime())
		}
		var present []*pb.RootLink
		if !w.Beside { // without them it merely tries each link
			present, _ = s.askLinks(ctx, r.To, &pb.LinkRequest{Action: pb.LinkAction_LINK_ACTION_LIST, RootId: id})
		}
		x.compare(links, present)
		r.Links = append(r.Links, x)
	}
	return nil
}

func (s *Service) askLinks(ctx context.Context, m *Machine, q *pb.LinkRequest) ([]*pb.RootLink, error) {
	ctx, cancel := context.WithTimeout(ctx, restorePatience)
	defer cancel()
	return s.o.Inventory.Links(ctx, m.ID, q, pb.InventoryPurpose_INVENTORY_PURPOSE_USER_FLOW)
}

func (x *LinkRestore) compare(wanted, present []*pb.RootLink) {
	byPath := map[string]*pb.RootLink{}
	for _, l := range present {
		byPath[l.GetPath()] = l
	}
	x.Count, x.inPlace = len(wanted), map[string]bool{}
	for _, l := range wanted {
		isThere := archive.SameLink(l, byPath[l.GetPath()])
		x.Differ = x.Differ || !isThere
		if isThere && l.GetLinkText() != "" {
			x.inPlace[l.GetPath()] = true
		}
	}
}
