package preflight

import (
	"fmt"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
)

// Change is how an entry of a plan differs between source and target.
type Change string

// The changes. All but LeftOut are of a refresh.
const (
	Added      Change = "new"
	Changed    Change = "changed"    // the old version goes to the target's trash
	Gone       Change = "gone"       // at the source; the target's goes to its trash
	Attributes Change = "attributes" // of a directory: mode, owner or time
	LeftOut    Change = "left_out"   // cannot be carried, or the target cannot hold it
)

// PlannedFile is what is planned for one entry of the source's tree. What is gone there follows, with the next indices.
type PlannedFile struct {
	Index   uint32
	Path    string
	Action  pb.DeltaAction
	Method  pb.MaterializeMethod // expected at the target; 0: none
	Logical uint64
	Warning string      // for LeftOut the reason
	Kind    pb.FileKind // 0 in previews of earlier releases
	Change  Change      // "": none
}

// RefreshSummary counts the entries of a refresh by their change, directories too.
type RefreshSummary struct {
	New          uint64 `json:"new"`
	NewBytes     uint64 `json:"new_bytes"`
	Changed      uint64 `json:"changed"`
	ChangedBytes uint64 `json:"changed_bytes"`
	Gone         uint64 `json:"gone"`
	GoneBytes    uint64 `json:"gone_bytes"`
	Attributes   uint64 `json:"attributes"`
	TrashBytes   uint64 `json:"trash_bytes"` // of the old versions of what is changed or gone
}

// Summary is what a preview tells beside the files. Sizes are in bytes.
type Summary struct {
	Files          int      `json:"files"` // of the tree, padding included
	Requested      uint64   `json:"requested"`
	RequestedBytes uint64   `json:"requested_bytes"`
	Present        uint64   `json:"present"` // of the requested ones at the target
	PresentBytes   uint64   `json:"present_bytes"`
	Transfer       uint64   `json:"transfer"`
	TransferBytes  uint64   `json:"transfer_bytes"`
	Synthesized    uint64   `json:"synthesized"`
	Omitted        uint64   `json:"omitted"`
	DroppedPieces  int      `json:"dropped_pieces,omitempty"`
	PartfileMode   string   `json:"partfile_mode,omitempty"`
	StageMethod    string   `json:"stage_method,omitempty"`
	Materialize    string   `json:"materialize_method,omitempty"`
	SharesBytes    bool     `json:"shares_bytes,omitempty"` // the files of both sides will be names of the same bytes, by hard links
	Needs          []Need   `json:"needs,omitempty"`
	Patterns       []string `json:"patterns,omitempty"` // by which files were chosen
	ByIndex        bool     `json:"by_index,omitempty"` // they were chosen by index

	Directories uint64 `json:"directories,omitempty"`
	Symlinks    uint64 `json:"symlinks,omitempty"`   // of the requested ones
	HardLinks   uint64 `json:"hard_links,omitempty"` // of Transfer: further names of a file, for which no bytes are carried
	LeftOut     uint64 `json:"left_out,omitempty"`
	Deferred    uint64 `json:"deferred,omitempty"` // files that are too many for one job, and are left for the next
	// ChangesOnly: the files that the copy has already are not read. ReadsAll: they all are.
	ChangesOnly bool            `json:"changes_only,omitempty"`
	ReadsAll    bool            `json:"reads_all,omitempty"`
	Refresh     *RefreshSummary `json:"refresh,omitempty"`
	Arrival     *Arrival        `json:"arrival,omitempty"`
	Group       []GroupMember   `json:"group,omitempty"` // other torrents of the source that share files with it

}

// plan lists what happens to every file, in the order of the tree, and to the directories that have a change. The
// checks have passed.
func plan(f *Facts, yield func(PlannedFile) bool) {
	present, linked := f.present(), f.linked()
	var made pb.MaterializeMethod
	switch f.Operation {
	case transfer:
		made = f.materializeMethod()
	case adopt:
		made = pb.MaterializeMethod_MATERIALIZE_METHOD_ALREADY_PRESENT
	}
	var occupied *paths
	if f.OccupantTree != nil && f.compared == nil {
		occupied = f.OccupantTree.byPath()
	}
	var next uint32
	for s := range f.SourceTree.entries {
		next = max(next, s.Index+1)
		p := PlannedFile{Index: s.Index, Path: s.Path, Kind: s.Kind, Logical: s.Logical, Action: pb.DeltaAction_DELTA_ACTION_OMIT}
		if f.Refresh && f.takes(s) {
			p.Change = f.compared.change(f, s)

		}
		switch o, omitted := f.leftOut[s.Index]; {
		case omitted:
			p.Change, p.Warning = LeftOut, o.why
		case s.Kind == kindDirectory && p.Change == "":
			continue
		case s.Kind == kindDirectory && p.Change != Attributes, s.Kind == kindPadding && f.Operation != evict && f.synthesizes():
			p.Action, p.Method = pb.DeltaAction_DELTA_ACTION_SYNTHESIZE, pb.MaterializeMethod_MATERIALIZE_METHOD_SYNTHESIZED
		case s.Kind == kindUncarried:
			p.Warning = s.extra().Note
		case !f.takes(s):
		case f.Operation != transfer || present.Contains(s.Index) || s.Kind == kindDirectory:
			p.Action, p.Method = pb.DeltaAction_DELTA_ACTION_PRESENT_AT_TARGET, pb.MaterializeMethod_MATERIALIZE_METHOD_ALREADY_PRESENT
			if f.Operation == evict {
				p.Method = 0
			}
			if f.toLink.Contains(s.Index) {
				p.Method = pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK
			}
			if p.Change == Attributes {
				p.Warning = f.modeWarning(s)
			}
		default:
			p.Action, p.Method = pb.DeltaAction_DELTA_ACTION_TRANSFER, f.fileMethod(s, made, linked.Contains(s.Index))
			p.Warning = f.fileWarning(s, occupied.get(s.Path) != nil)
		}
		if !yield(p) {
			return
		}
	}
	for i := 0; f.Refresh && i < len(f.compared.gone); i++ {
		t := f.compared.gone[i]
		p := PlannedFile{Index: next + uint32(i), Path: t.Path, Kind: t.Kind, Logical: t.Logical, Action: pb.DeltaAction_DELTA_ACTION_OMIT, Change: Gone}
		if !yield(p) {
			return
		}
	}
}

// fileMethod is how a file of the delta is made at the target; usual is the method for payloads.
func (f *Facts) fileMethod(s *File, usual pb.MaterializeMethod, linked bool) pb.MaterializeMethod {
	switch {
	case s.Kind == kindSymlink:
		return pb.MaterializeMethod_MATERIALIZE_METHOD_SYNTHESIZED
	case !linked:
		return usual
	case f.profile().GetSupportsHardlink():
		return pb.MaterializeMethod_MATERIALIZE_METHOD_HARDLINK
	}
	return pb.MaterializeMethod_MATERIALIZE_METHOD_COPY_SPARSE
}

func (f *Facts) fileWarning(s *File, occupied bool) string {
	list := []string{s.extra().Note, f.modeWarning(s)}
	if f.compared != nil {
		list = append(list, f.compared.again[s.Index])
	}
	switch {
	case occupied:
		list = append(list, "a file of this name and size is there already; it is used if its digest is the same")
	case s.Sparse && !f.sparseKept(f.contentRoot()):
		list = append(list, fmt.Sprintf("it has holes, and takes all of its %s at the target", human.Size(s.Logical)))
	}
	return strings.Join(slices.DeleteFunc(list, func(text string) bool { return text == "" }), "; ")
}

// summarizeRefresh adds the changes up.
func summarizeRefresh(f *Facts) *RefreshSummary {
	r := &RefreshSummary{}
	plan(f, func(p PlannedFile) bool {
		switch p.Change {
		case Added:
			r.New++
			r.NewBytes += p.Logical
		case Changed:
			r.Changed++
			r.ChangedBytes += p.Logical
			r.TrashBytes += f.compared.at.get(p.Path).Logical
		case Gone:
			r.Gone++
			r.GoneBytes += p.Logical
			r.TrashBytes += p.Logical
		case Attributes:
			r.Attributes++
		}
		return true
	})
	return r
}

// summarize adds the plan up.
func summarize(f *Facts) Summary {
	present, linked := f.present(), f.linked()
	s := Summary{Files: len(f.SourceTree.Files), Requested: f.Requested.Count(), ByIndex: f.Choice.ByIndex, Directories: f.directories.Count(),
		HardLinks: linked.Count(), LeftOut: uint64(len(f.leftOut)), Deferred: f.deferred, ChangesOnly: f.narrowed, ReadsAll: f.readsAll()}

	plan(f, func(p PlannedFile) bool {
		if _, file := f.SourceTree.find(p.Index); !file {
			return false // the files come first
		}
		if f.Requested.Contains(p.Index) {
			s.RequestedBytes += p.Logical
			if p.Kind == kindSymlink {
				s.Symlinks++
			}
		}
		if present.Contains(p.Index) {
			s.Present++
			s.PresentBytes += p.Logical
		}
		switch p.Action {
		case pb.DeltaAction_DELTA_ACTION_TRANSFER:
			s.Transfer++
			if !linked.Contains(p.Index) {
				s.TransferBytes += p.Logical
			}
		case pb.DeltaAction_DELTA_ACTION_SYNTHESIZE:
			s.Synthesized++
		case pb.DeltaAction_DELTA_ACTION_OMIT:
			s.Omitted++
		}
		return true
	})
	if f.Refresh {
		s.Refresh = summarizeRefresh(f)
	}
	if f.Operation == transfer {
		s.Needs = append(f.sourceNeeds(), f.targetNeeds()...)
		s.StageMethod, s.Materialize = methodText(f.stageMethod()), methodText(f.materializeMethod())
		s.SharesBytes, s.Arrival = f.sharesBytes(), f.arrival()
	}
	if f.Operation != evict {
		if mode, gaps, _ := f.partfile(); gaps > 0 {
			s.PartfileMode = strings.TrimPrefix(mode.String(), "PARTFILE_MODE_")
			if mode == pb.PartfileMode_PARTFILE_MODE_DROP {
				s.DroppedPieces = gaps
			}
		}
	}
	return s
}

func methodText(m pb.MaterializeMethod) string {
	return strings.TrimPrefix(m.String(), "MATERIALIZE_METHOD_")
}

// warnings are what an operator should know of a plan that passed. A batch stores their codes as what the operator has agreed to,
// so a code never changes, and a new risk needs a new one.
func warnings(f *Facts) (out term.Sentences) {
	out = append(losses(f), f.groupWarning()...)
	out = append(out, f.otherClientWarning()...)
	out = append(out, f.privateWarnings()...)
	add := out.Addf
	unasked := func(s *File) bool {
		return !f.Requested.Contains(s.Index) && f.leftOut[s.Index] == omission{} && f.deferred == 0 && !f.ignores(s)
	}
	if f.deferred > 0 {
		add("deferred", "%s are too many for this job and are not copied; run the same command again after it", human.Count(f.deferred, "more file"))
	}
	if n := countFiles(f.SourceTree, func(s *File) bool { return s.Kind == kindSymlink && unasked(s) }); n > 0 && f.Operation != evict && f.Mend == "" {
		add("symlinks_left_out", "%d symbolic links are left out", n)
	}
	if n := countFiles(f.SourceTree, func(s *File) bool {
		return s.Kind == kindRegular && s.Selected && unasked(s)
	}); n > 0 && f.Mend == "" && (f.Operation != evict || !f.byDigest()) {
		add("selected_not_requested", "%d files that are selected at daemon %s are not requested", n, f.Source.Name)
	}
	if h := f.SourceTree.Header; h.GetFilesBesideCount() > 0 {
		add("files_beside", "%d files beside the torrent's own are no part of the job and stay as they are at daemon %s: %s", h.GetFilesBesideCount(), f.Source.Name,
			some(h.GetFilesBeside(), int(h.GetFilesBesideCount())))
	}
	if why := f.contentRoot().GetCannotStart(); why != "" && f.starts() {
		add("cannot_start", "daemon %s can start the torrent only if its client has it already: %s", f.Target.Name, why)
	}
	if f.copiesToMove {
		add("copied_not_linked", "daemons %s and %s seem to share a file system: the files are copied, because linked ones are evicted only with "+term.LibraryLinks,
			f.Source.Name, f.Target.Name)
	}
	if f.sharesBytes() {
		add("shares_bytes", "the outbox of daemon %s and the receive root of daemon %s are on one file system, it seems: the files are linked, not "+
			"copied, and both sides share their bytes; a disk failure loses both, and writing to one changes the other. Copy them "+
			"instead with "+
			term.CopyBytesByPolicy, f.Source.Name, f.Target.Name)
	}
	if f.Operation == transfer {
		out = append(out, f.stateWarnings()...)
		if dir := f.Resource.GetRelativeDir(); dir != "" && f.Destination.GetRelativeDir() == "" && !f.OfBatch && !f.Refresh && f.TargetTree == nil {
			add("directory_dropped", "it is in directory %s at daemon %s, but goes to the top of root %s; to keep the directory, as batches and policies do, "+
				term.KeepDir, quote(dir), f.Source.Name, f.Destination.GetContentRootId())
		}
		if sparse := countFiles(f.SourceTree, func(s *File) bool { return s.Sparse && f.Requested.Contains(s.Index) }); sparse > 0 && !f.sparseKept(f.contentRoot()) {
			add("holes_lost", "%d files have holes, which the target does not keep", sparse)
		}
		if f.OccupantTree != nil && f.compared != nil && !f.Refresh {
			add("adds_to_existing", "the name %s is taken at daemon %s; what is missing there is added, and nothing is written over", quote(f.SourceTree.top()), f.Target.Name)
		}
		if f.OccupantTree != nil && f.compared == nil && !slices.Contains(f.atTarget, f.Occupant.GetResource().GetResourceId()) {
			add("compares_existing", "the name %s is taken at daemon %s; files of the same size are compared, and nothing is written over", quote(f.SourceTree.top()), f.Target.Name)
		}
		if f.SourceTree.Header.GetTorrent() != nil && !f.SourceTree.Header.GetMetainfoAvailable() {
			add("no_torrent_file", "daemon %s cannot export the torrent file: the target checks digests only", f.Source.Name)
		}
	}
	switch mode, gaps, _ := f.partfile(); {
	case gaps == 0 || f.Operation == evict:
	case mode == pb.PartfileMode_PARTFILE_MODE_DROP:
		add("pieces_dropped", "%d pieces can be neither verified nor seeded, as you accepted", gaps)
	case f.Operation == transfer:
		add("shared_pieces", "%d pieces also hold bytes of files that are not requested; these bytes go along, into files of those names that are "+
			"empty for the rest", gaps)
	}
	if !f.OfBatch && !f.OfPolicy { // those warn once, not for each job
		for _, text := range archive.KeepFreeWarnings(f.Policies.GetKeepFreeBytes()) {
			out.AddAs("keep_free_unit", text)
		}
	}
	if text := f.doomed(); text != "" {
		out.AddAs("deleted_at_limit", text)
	}
	if text := f.undoWarning(); text != "" {
		out.AddAs("statistics_lost", text)
	}
	if f.Operation == evict {
		if n := len(f.libraryLinks()); n == 1 {
			add("other_names", "1 file has other names, which stay")
		} else if n > 1 {
			add("other_names", "%d files have other names, which stay", n)
		}
		if f.Commit.GetContentRevision() != "" && f.TargetTree != nil && f.Commit.GetContentRevision() != f.TargetTree.Revision {
			add("changed_since_commit", "the content at daemon %s has changed since its commit; it is verified again before anything is given up", f.Target.Name)
		}
	}
	if f.Operation != evict && archive.Identified(f.SourceTree.Header.GetResource().GetIdentity()) && f.SourceTree.Header.GetTorrent() == nil {
		out.AddAs(term.CodeByDigests, "the content belongs to no torrent: it is verified by its digests")
	}
	for i, w := range out {
		out[i] = term.Plain(clip(w.String())).As(w.Code)
	}
	return out
}

func countFiles(t *Tree, want func(*File) bool) (n int) {
	for i := range t.Files {
		if want(&t.Files[i]) {
			n++
		}
	}
	return n
}
