package preflight

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"strings"
	"time"

	pb "signalbox/appliance/archive/archivepb"
	known "signalbox/appliance/archive/control/copies"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/term"
	"signalbox/store"
)

const (
	// recentList is how old another client's list may be for a preview of which a batch makes thousands. The eviction asks again.
	recentList = time.Minute
	// maxSuspects keeps a search within the smallest envelope.
	maxSuspects = 50
)

// otherClientFacts are what is known of the torrents that other daemons have on the source's machine.
type otherClientFacts struct {
	otherClient otherTorrent    // zero: none would lose a file, as far as is known
	searchBusy  *pb.ErrorDetail // of a daemon that can compare the files later; nil: none
	unsearched  string          // why a client's files were not compared with the source's; "": all were
	unanswered  *pb.ErrorDetail // why a daemon did not take part in the search; nil: all did
}

// lacksAnswer notes a daemon whose client may have got a cross-seed since its last list, or that could not mark the source's files.
// It returns the reason.
func (f *otherClientFacts) lacksAnswer(peer *Peer, d *pb.ErrorDetail) string {
	why, next := "could not check its files", "look at its log"
	switch {
	case !peer.Online:
		why, next = "is offline", "start that daemon, forget it if it is gone"
	case d.GetCode() == pb.ErrorCode_ERROR_CODE_BACKEND_UNAVAILABLE:
		why, next = "cannot use its torrent client", "start that client"
	}
	why = fmt.Sprintf("daemon %s %s", peer.Name, why)
	f.unanswered = failure(pb.ErrorCode_ERROR_CODE_UNAVAILABLE, next+", or evict by hand "+term.ByEviction,
		why+", so Signalbox cannot tell whether another torrent client on that machine seeds these files")
	return why
}

// otherTorrent would lose files by the eviction.
type otherTorrent struct {
	name, daemon string
	doubt        string // why that is not certain; "": it is
}

func (t otherTorrent) isCertain() bool { return t.daemon != "" && t.doubt == "" }

func (t otherTorrent) String() string {
	if t.doubt == "" {
		return fmt.Sprintf("torrent %s of daemon %s uses the same files", quote(t.name), t.daemon)
	}
	return fmt.Sprintf("torrent %s of daemon %s may use the same files; Signalbox cannot tell, because %s", quote(t.name), t.daemon, t.doubt)
}

// suspect keeps the first torrent, unless a later one is certain.
func (f *otherClientFacts) suspect(t otherTorrent) {
	if f.otherClient.daemon == "" || t.isCertain() && !f.otherClient.isCertain() {
		f.otherClient = t
	}
}

// findOtherClient looks for a torrent of another client on the source's machine that would lose files by the eviction. The daemons
// compare the files themselves. Where they cannot, a torrent that resembles the source may be one.
func (p *collector) findOtherClient(ctx context.Context, f *Facts) error {
	if f.Operation != evict && !f.EvictAfter {
		return nil
	}
	others, err := p.otherClients(ctx, f)
	if err != nil || len(others) == 0 {
		return err
	}
	marks, unmarked, err := p.askSharing(ctx, f, &f.Source, &pb.InventoryQuery{ResourceIds: []string{f.Resource.GetResource().GetResourceId()}})
	if err != nil {
		return err
	}
	resembles := f.resemblance()
	for _, peer := range others {
		suspects, err := p.suspects(ctx, f, peer, resembles)
		if err != nil {
			return err
		}
		unsearched := unmarked
		if unmarked == "" {
			if suspects, unsearched, err = p.searchClient(ctx, f, peer, marks, suspects); err != nil {
				return err
			}
		}
		f.unsearched = cmp.Or(f.unsearched, unsearched)
		f.judgeSuspects(peer, suspects, unsearched)
	}
	return nil
}

func (p *collector) suspects(ctx context.Context, f *Facts, peer *Peer, resembles func(*pb.ResourceSummary) bool) (list []known.Suspect, err error) {
	return store.Get(ctx, p.store, func(tx store.Reader) ([]known.Suspect, error) {
		return known.Suspects(tx, f.Source.Ref.No, f.sourcePlace(), peer.Ref.No, resembles)
	})
}

// otherClients finds the other daemons with torrent clients on the source's machine, and brings their inventories up to date.
func (p *collector) otherClients(ctx context.Context, f *Facts) ([]*Peer, error) {
	refresh := func(find func(store.Reader, int64) ([]*known.Machine, error), scope pb.InventoryScope) (peers []*Peer, err error) {
		var outdated []*Peer
		if err := p.store.View(ctx, func(tx store.Reader) error {
			list, err := find(tx, f.Source.Ref.No)
			for _, m := range list {
				peer, _, err := selectPeer(tx, m.ID, 0)
				if err != nil {
					return err
				}
				peers = append(peers, &peer)
				isRecent := m.HasDescribedRoots() && p.o.Clock.Now().Sub(m.ListedAt).Abs() < recentList
				if !m.Online {
					f.lacksAnswer(&peer, nil)
				} else if !isRecent || f.isLastCheck() {
					outdated = append(outdated, &peer)
				}
			}
			return err
		}); err != nil {
			return nil, err
		}
		for _, peer := range outdated {
			_, d, err := p.ask(ctx, peer, &pb.InventoryQuery{Scope: scope})
			if err != nil {
				return nil, err
			}
			if d.GetCode() == pb.ErrorCode_ERROR_CODE_BACKEND_UNAVAILABLE {
				f.lacksAnswer(peer, d)
			}
		}
		return peers, nil
	}
	if list, err := refresh(known.PossibleClients, pb.InventoryScope_INVENTORY_SCOPE_STORAGE); err != nil || len(list) == 0 {
		return nil, err
	}
	return refresh(known.OtherClients, pb.InventoryScope_INVENTORY_SCOPE_RESOURCES)
}

// isAttended reports a job whose preview a user reads.
func (f *Facts) isAttended() bool { return !f.OfPolicy && !f.OfBatch && !f.EvictAfter && !f.Unattended }

// isLastCheck reports the preflight that decides about the files: the preview of an eviction by hand, or the start of any other.
func (f *Facts) isLastCheck() bool {
	if f.isAttended() {
		return !f.Previewed
	}
	return f.Operation == evict && (f.Previewed || f.Unattended)
}

// askSharing sends a SHARING query. whyNot is "" if the daemon has answered.
func (p *collector) askSharing(ctx context.Context, f *Facts, peer *Peer, q *pb.InventoryQuery) (answer *pb.Sharing, whyNot string, err error) {
	if !peer.Online {
		return nil, f.lacksAnswer(peer, nil), nil
	}
	q.Scope = pb.InventoryScope_INVENTORY_SCOPE_SHARING
	result, d, err := p.ask(ctx, peer, q)
	if d == nil && err == nil {
		err = p.o.Inventory.Staged(ctx, result.RequestNo, func(c *pb.InventoryChunk) error {
			answer = c.GetSharing()
			return nil
		})
	}
	if d.GetCode() == pb.ErrorCode_ERROR_CODE_BUSY {
		f.searchBusy = d
	}
	if answer == nil {
		return nil, f.lacksAnswer(peer, d), err
	}
	return answer, "", err
}

// searchClient has a daemon look for the source's files, and adds the torrents that it finds alike to the suspects. unsearched is ""
// if it has looked for all of the files.
func (p *collector) searchClient(ctx context.Context, f *Facts, peer *Peer, source *pb.Sharing, suspects []known.Suspect) (_ []known.Suspect, unsearched string, err error) {
	q := &pb.InventoryQuery{Search: &pb.FileSearch{Marks: source.GetMarks(), Thorough: f.isLastCheck()}}
	for _, s := range suspects[:min(len(suspects), maxSuspects)] {
		q.ResourceIds = append(q.ResourceIds, s.GetResource().GetResourceId())
	}
	answer, unsearched, err := p.askSharing(ctx, f, peer, q)
	alike := map[string]bool{}
	for _, u := range answer.GetUsers() {
		if u.GetAlike() {
			alike[u.GetResourceId()] = true
			continue
		}
		t := otherTorrent{name: u.GetName(), daemon: peer.Name}
		if u.GetUnseen() {
			t.doubt = fmt.Sprintf("daemon %s cannot see that torrent's files", peer.Name)
		}
		if !f.isKeptCopy(peer, u.GetResourceId()) {
			f.suspect(t)
		}
	}
	if unsearched == "" && source.GetPartial() {
		unsearched = "the source has too many files to compare them all"
	}
	if err != nil || len(alike) == 0 {
		return suspects, unsearched, err
	}
	more, err := p.suspects(ctx, f, peer, func(r *pb.ResourceSummary) bool { return alike[r.GetResource().GetResourceId()] })
	return append(suspects, more...), unsearched, err
}

// isKeptCopy reports the copy at the target, of which the job itself proves that it is another.
func (f *Facts) isKeptCopy(peer *Peer, resourceID string) bool {
	return peer.Ref.No == f.Target.Ref.No && resourceID == f.TargetResource.GetResource().GetResourceId()
}

// judgeSuspects counts those that the search could not clear.
func (f *Facts) judgeSuspects(peer *Peer, suspects []known.Suspect, unsearched string) {
	for _, s := range suspects {
		t := otherTorrent{name: inventory.NameOf(s.ResourceSummary), daemon: peer.Name, doubt: unsearched}
		if t.doubt == "" && s.OtherMount {
			t.doubt = "a pool or network mount hides which files they are"
		}
		if t.doubt == "" || f.isKeptCopy(peer, s.GetResource().GetResourceId()) {
			continue
		}
		if s.SamePlace {
			t.doubt = ""
		}
		f.suspect(t)
	}
}

// sourcePlace contains all of the source's files. The footprint of a torrent without a folder is only its largest file.
func (f *Facts) sourcePlace() *pb.Footprint {
	at := f.Resource.GetFootprint()
	if at == nil || at.GetBytes() < f.Resource.GetSelectedBytes() {
		return &pb.Footprint{RootId: f.Resource.GetContentRootId(), Path: path.Clean(f.Resource.GetRelativeDir())}
	}
	return at
}

// resemblance finds torrents with the name or size of the source or of a part of it, as cross-seeds have.
func (f *Facts) resemblance() func(*pb.ResourceSummary) bool {
	names := map[string]bool{inventory.NameOf(f.Resource): true}
	sizes := map[uint64]bool{f.Resource.GetSelectedBytes(): true}
	for s := range f.requestedFiles {
		sizes[s.Disk] = true
		for name := range strings.SplitSeq(s.Path, "/") {
			names[name] = true
		}
	}
	return func(r *pb.ResourceSummary) bool {
		return r.GetSelectedBytes() > 0 && (names[inventory.NameOf(r)] || sizes[r.GetSelectedBytes()])
	}
}

// checkOtherClient refuses an eviction whose preview no user reads. A user may overrule it.
func checkOtherClient(f *Facts) *pb.ErrorDetail {
	switch {
	case f.isAttended():
		return nil
	case f.searchBusy != nil && !f.otherClient.isCertain():
		// Names and sizes are a poor substitute for a response that is about to come.
		return f.searchBusy
	case f.otherClient.daemon == "" && f.unanswered != nil && f.Operation == evict:
		return f.unanswered
	case f.otherClient.daemon == "":
		return nil
	}
	next := "remove that torrent from its client first, or evict by hand "
	if !f.otherClient.isCertain() {
		next = "check that torrent, and evict by hand "
	}
	return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, next+term.ByEviction, f.otherClient.String())
}

// otherClientWarning mentions a client that was not searched only to a user: a new warning would fail the item of a batch.
func (f *Facts) otherClientWarning() (out term.Sentences) {
	switch {
	case f.otherClient.isCertain():
		out.Addf("other_client", "%s, and will lose them", f.otherClient.String())
	case f.otherClient.daemon != "":
		out.Addf("other_client_doubt", "%s", f.otherClient.String())
	case f.unsearched != "" && f.isAttended():
		out.Addf("other_client_unsearched", "the torrents of another client on that machine were compared only by path, name and size, because %s",
			f.unsearched)
	}
	return out
}
