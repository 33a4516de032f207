package policy

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/batch"
	"signalbox/appliance/archive/control/copies"
	"signalbox/appliance/kit/loop"
)

const (
	// originsPause is the shortest time between two records at a daemon that jobs keep filling.
	originsPause = 10 * time.Minute
	// originsBytes is about the most that one query carries.
	originsBytes = 48 << 10
)

// originState is what a target is to know of one copy.
type originState struct {
	daemon, rootPath string
	original         copies.Location
	present          bool // neither this nor gone: it may be lost, or nobody knows yet
	gone, evicted    bool
	mark             string // of the copy's root: a new disk knows nothing
	sourceMark       string
	emptiedAs        string // the attributes_revision of an original that its owner has emptied
	progress         progress
}

// originNews is a state with the copy that it is about.
type originNews struct {
	originState
	copy  copies.Location
	since time.Time // of gone
	// fingerprint is the copy's while that has all of its source. A daemon needs one to start the state of an older copy.
	fingerprint string

	comparison *copies.Comparison // of the original; nil if the server has never seen it
}

// recordedOrigins is what a daemon has confirmed since the server started.
type recordedOrigins struct {
	states  map[copies.Location]originState
	vouched map[copies.Location]bool // it has had a fingerprint
	roots   map[rootPair]*pb.RootOrigin
	links   map[rootPair]recordedLinks
	at      time.Time // of the last try
	failure recordFailure
}

// recordOrigins has the targets note where their copies came from and when those were deleted, which only the server can know.
// It returns when it is due again.
func (s *Service) recordOrigins(ctx context.Context, w *world) (next time.Time) {
	defer s.publishRecords()
	for no, all := range w.origins() {
		if s.origins[no] == nil {
			s.origins[no] = &recordedOrigins{states: map[copies.Location]originState{}, vouched: map[copies.Location]bool{},
				roots: map[rootPair]*pb.RootOrigin{}, links: map[rootPair]recordedLinks{}}
		}
		recorded := s.origins[no]
		roots := slices.DeleteFunc(w.sourceRoots(all), func(n rootNews) bool { return !n.isListed })
		next = batch.Earlier(next, s.recordLinks(ctx, w, w.machines[no], all, recorded.links))
		// A root cannot wait for the end of the jobs: their previews measure it anew.
		rootsAreDue := slices.ContainsFunc(roots, func(n rootNews) bool { return !recorded.hasRoot(n) })
		news := slices.Clone(all)
		for i := range news {
			if n := &news[i]; n.progress == progressUnknown && recorded.states[n.copy].progress != progressMissing {
				n.progress = recorded.states[n.copy].progress
			}
		}
		news = slices.DeleteFunc(news, func(n originNews) bool {
			return recorded.states[n.copy] == n.originState && (n.fingerprint == "" || recorded.vouched[n.copy])
		})
		// Nor can the end of an absence, or restores would lack what those jobs bring; nor a hold, since they may bring damage.
		isUrgent := slices.ContainsFunc(news, func(n originNews) bool {
			was := recorded.states[n.copy]
			return n.present && was.gone || n.progress == progressHeld && was.progress != progressHeld
		})
		mayWait := !rootsAreDue && !isUrgent && w.isBeingFilled(no)
		if len(news) == 0 && !rootsAreDue || mayWait && w.now.Sub(recorded.at).Abs() < originsPause {
			continue
		}
		recorded.at = w.now
		next = batch.Earlier(next, recorded.failure.try(w.now, func() error { return s.sendOrigins(ctx, w, w.machines[no], news, roots, recorded) }))
	}
	return next
}

func (s *Service) sendOrigins(ctx context.Context, w *world, to *batch.Machine, news []originNews, roots []rootNews, recorded *recordedOrigins) error {
	defer loop.Idle(s.o.Clock)()
	list, size := &pb.OriginList{}, 0
	var listed []originNews
	send := func() error {
		if err := s.ask(ctx, to.ID, &pb.InventoryQuery{Scope: pb.InventoryScope_INVENTORY_SCOPE_ORIGINS, Record: list}); err != nil {
			return err
		}
		for _, n := range listed {
			recorded.states[n.copy] = n.originState
			recorded.vouched[n.copy] = recorded.vouched[n.copy] || n.fingerprint != ""
		}
		list, size, listed = &pb.OriginList{}, 0, nil
		return nil
	}
	clear(recorded.roots) // the target may have declined one for what it knew of the origins
	var unanswered error
	heldSince := map[int64]time.Time{} // by policy
	for _, n := range news {
		o := n.message(w.now)
		if r := n.comparison; n.progress == progressHeld {
			if _, known := heldSince[r.PolicyNo]; !known {
				since, err := s.heldSince(ctx, r.DaemonNo, w.holdsOf(r.PolicyNo))
				if err != nil {
					return err
				}
				heldSince[r.PolicyNo] = cmp.Or(since, w.now)
			}
			o.HeldSince = timestamppb.New(heldSince[r.PolicyNo].Truncate(time.Second))
		}
		if n.emptiedAs != "" {
			a, err := s.emptiedAbsence(ctx, w, n.comparison)
			if a == nil {
				unanswered = cmp.Or(unanswered, err)
				continue
			}
			o.Absences = []*pb.SourceAbsence{a}
		}
		if size > 0 && size+n.size() > originsBytes {
			if err := send(); err != nil {
				return err
			}
		}
		list.Entries, size, listed = append(list.Entries, o), size+n.size(), append(listed, n)
	}
	for _, n := range roots {
		list.Roots = append(list.Roots, n.message)
	}
	if err := send(); err != nil {
		return err
	}
	for _, n := range roots {
		recorded.roots[n.rootPair] = n.message
	}
	return unanswered
}

// size allows for the names of the fields and for the times.
func (n originNews) size() int {
	size := 280 + len(n.fingerprint) + len(n.copy.Path) + len(n.daemon) + len(n.rootPath) + len(n.original.Path) + len(n.sourceMark)
	if n.emptiedAs != "" {
		size += emptiedBytes
	}
	return size
}

func (n originNews) message(now time.Time) *pb.FolderOrigin {
	o := &pb.FolderOrigin{Daemon: n.daemon, SourceRootPath: n.rootPath, SourceRootMark: n.sourceMark, Present: n.present, Fingerprint: n.fingerprint}
	o.RootId, o.Path, _ = strings.Cut(n.copy.Path, "/")
	o.SourceRootId, o.SourceDir = n.original.Dir()
	o.CaughtUp = n.progress == progressCaughtUp
	if n.progress == progressMissing {
		o.MissingSince = timestamppb.New(now)
	}
	if n.gone {
		o.Absences = []*pb.SourceAbsence{{Since: timestamppb.New(n.since), Evicted: n.evicted}}
	}
	return o
}

func (w *world) isBeingFilled(daemonNo int64) bool {
	for _, list := range w.attempts {
		if slices.ContainsFunc(list, func(a attempt) bool { return a.targetNo == daemonNo && a.operation == transfer && a.endedAt.IsZero() }) {
			return true
		}
	}
	return false
}

// origins are those of the policies' copies, by the daemon that can record them now.
func (w *world) origins() map[int64][]originNews {
	if w.originsByTarget == nil {
		w.originsByTarget = w.findOrigins()
	}
	return w.originsByTarget
}

func (w *world) findOrigins() map[int64][]originNews {
	all, fates := map[int64][]originNews{}, w.fatesBySource()
	filling := map[int64]bool{}
	for no := range w.machines {
		filling[no] = w.isBeingFilled(no)
	}
	for at := range w.folders.byCopy {
		x := w.folders.byID[at].Copy
		if x == nil || !x.Online || x.Away.Disk || !w.can(x.DaemonNo, archive.CapVersions) || w.claims.Mixed[x.Location()] != "" {
			continue
		}
		original, r := w.originalOf(x.Location())
		if r == nil || w.machines[original.DaemonNo] == nil || path.Base(original.Path) != path.Base(x.Location().Path) {
			continue
		}
		n := originNews{copy: x.Location(), comparison: r, originState: originState{daemon: w.machines[original.DaemonNo].Name, original: original,
			rootPath: w.rootAt(original).GetPath(), mark: w.rootAt(x.Location()).GetRootMark()}}
		source := w.folders.byID[spot{r.DaemonNo, r.ResourceID}]
		n.present = source.Copy != nil
		n.sourceMark = w.rootAt(original).GetRootMark()
		if n.present && leftNothing(r) {
			if !source.Copy.Online || !w.isEmptied(r, source) { // the last record stays
				continue
			}
			n.emptiedAs = cmp.Or(source.Copy.Summary.GetAttributesRevision(), "unknown")
		}
		if !n.present && mayBeHashing(w.unhashed[r.DaemonNo], r.ResourceID) { // as after each edit; the last record stays true
			continue
		}
		if !n.present {
			n.since, n.evicted = w.goneSince(r, fates)
			n.gone = !n.since.IsZero()
		}
		if _, own := w.keptFrom(x.Location()); own.Holds() && own.IsOfCopy(x.Summary) && !filling[x.DaemonNo] {
			n.fingerprint = x.Summary.GetResource().GetIdentity().GetTreeFingerprint()
		}
		n.progress = w.progressOf(&n, fates)
		all[x.DaemonNo] = append(all[x.DaemonNo], n)
	}
	for _, p := range w.backups() {
		for _, n := range w.missingOriginals(p) {
			all[n.copy.DaemonNo] = append(all[n.copy.DaemonNo], n)
		}
	}
	for _, list := range all {
		slices.SortFunc(list, func(a, b originNews) int { return cmp.Compare(a.copy.Path, b.copy.Path) })
	}
	return all
}

// originalOf follows the policies back from a copy. It also returns the comparison of the original with its own copy, or nil.
func (w *world) originalOf(at copies.Location) (_ copies.Location, first *copies.Comparison) {
	for range w.policies {
		source, r := w.keptFrom(at)
		if r == nil {
			break
		}
		at, first = source, r
	}
	return at, first
}

// keptFrom is the owner among the folders that a policy keeps a copy from; nil if there is none.
func (w *world) keptFrom(at copies.Location) (copies.Location, *copies.Comparison) {
	comparisons := slices.Concat(w.folders.byCopy[spot{at.DaemonNo, at.ResourceID()}], w.folders.byCopy[spot{at.DaemonNo, at.LinkID()}])
	for _, claim := range w.claims.To[at] {
		for _, r := range comparisons {
			if claim.IsOf(r.DaemonNo, r.ResourceID) {
				return claim.Source, r
			}
		}
	}
	return copies.Location{}, nil
}

// sourceFates are the members by their folder, and the policies that miss one which nobody is known to have deleted.
type sourceFates struct {
	members map[sourceResource][]member
	inDoubt map[int64]bool
}

func (w *world) fatesBySource() sourceFates {
	f := sourceFates{map[sourceResource][]member{}, map[int64]bool{}}
	for k, m := range w.members {
		of := sourceResource{k.policyNo, m.resourceID}
		f.members[of] = append(f.members[of], m)
		f.inDoubt[k.policyNo] = f.inDoubt[k.policyNo] || !m.missingAt.IsZero() && m.fate != deleted
	}
	return f
}

// goneSince is when the source of a comparison, which is not listed, was deleted or evicted; zero unless that is known.
func (w *world) goneSince(r *copies.Comparison, fates sourceFates) (since time.Time, evicted bool) {
	of := sourceResource{r.PolicyNo, r.ResourceID}
	if w.heldChanges[of].isOpen() { // ransomware may have replaced it
		return time.Time{}, false
	}
	members := fates.members[of]
	for _, m := range members {
		if m.fate != deleted || m.successor != "" {
			return time.Time{}, false
		}
		since = later(since, m.missingAt)
	}
	if len(members) > 0 {
		return since, false
	}
	for _, g := range w.givenUp[r.Key] {
		if g.daemonNo == r.DaemonNo && g.resourceID == r.ResourceID {
			since = later(since, g.at)
		}
	}
	if !since.IsZero() {
		return since, true
	}
	i := slices.IndexFunc(w.policies, func(p *Policy) bool { return p.No == r.PolicyNo })
	if i < 0 || fates.inDoubt[r.PolicyNo] || w.onNewDisk(w.policies[i], r.ResourceID) {
		return time.Time{}, false
	}
	if w.wasDeletedTwin(r) || leftNothing(r) && r.SameDisks { // an emptied folder is no member either
		return w.now, false
	}
	return time.Time{}, false
}

// wasDeletedTwin judges a folder that is no member, because an equal one stands for both. That one must have its own copy, or it
// may be this folder under a new name.
func (w *world) wasDeletedTwin(r *copies.Comparison) bool {
	twin, known := w.members[heldKey{r.PolicyNo, r.Key}]
	hasOwnCopy := slices.ContainsFunc(w.folders.bySource[sourceResource{r.PolicyNo, twin.resourceID}], func(other *copies.Comparison) bool {
		return other.CopyDaemonNo == r.CopyDaemonNo && other.CopyResourceID != r.CopyResourceID
	})
	return known && hasOwnCopy
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
