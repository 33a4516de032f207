package preflight

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
)

// What a transfer carries of a torrent beside its bytes, and what a torrent client at the target makes of it.

// Arrival is the state that a torrent will have at the target of a transfer.
type Arrival struct {
	Client      string          `json:"client,omitempty"` // kind and version; empty: a directory
	Category    string          `json:"category,omitempty"`
	Labels      []string        `json:"labels,omitempty"`
	ShareLimits *backend.Limits `json:"share_limits,omitempty"`
	Started     bool            `json:"started"`
	// RereadBytes is what the client reads before it seeds, RereadSeconds how long that takes at rereadRate.
	RereadBytes   uint64 `json:"reread_bytes"`
	RereadSeconds uint64 `json:"reread_seconds"`
}

// rereadRate is what one spinning disk reads in a second. Nothing has measured the target's when the preview is made.
const rereadRate = 100 << 20

// sourceClient and targetClient are nil for a directory.
func (f *Facts) sourceClient() *pb.BackendTraits { return f.sourceRoot().GetBackend() }
func (f *Facts) targetClient() *pb.BackendTraits { return f.contentRoot().GetBackend() }

func clientName(t *pb.BackendTraits) string {
	name := map[string]string{"qbittorrent": "qBittorrent", "transmission": "Transmission"}[t.GetKind()]
	return strings.TrimSpace(cmp.Or(name, t.GetKind()) + " " + t.GetVersion())
}

// targetText names the target's client in a sentence.
func (f *Facts) targetText() string {
	return fmt.Sprintf("%s at daemon %s", clientName(f.targetClient()), f.Target.Name)
}

// categoryRule is qBittorrent's: no backslash, and a slash only between two names.
var categoryRule = regexp.MustCompile(`^[^\\/]+(/[^\\/]+)*$`)

func (f *Facts) holdsCategory(name string) bool {
	switch c := f.targetClient(); {
	case c == nil || name == "":
		return true
	case c.GetCategoryAsLabel():
		return f.holdsLabel(name)
	}
	return categoryRule.MatchString(name)
}

// holdsLabel reports a label that arrives as it is: clients split at commas and cut off spaces.
func (f *Facts) holdsLabel(label string) bool {
	return f.targetClient() == nil || label != "" && !strings.Contains(label, ",") && strings.TrimSpace(label) == label
}

// carryState gives a transfer what the torrent has at the source, wherever the operator has asked for nothing else, and notes
// what the target cannot hold of that.
func (f *Facts) carryState(asked *pb.JobPolicies) {
	if f.Operation != transfer {
		return
	}
	if f.Mend != "" { // a repaired torrent keeps the state that its own client has just reported
		if asked.GetActivation() == 0 && !archive.Runs(f.TargetTree.Header.GetBackendState()) {
			f.Policies.Activation = pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED
		}
		return
	}
	r, d := f.Resource, f.Destination
	unheld := func(code, format string, args ...any) {
		f.unheld.Addf(code, "%s cannot hold %s; it is left out", f.targetText(), fmt.Sprintf(format, args...))
	}
	if d.Category == "" {
		if d.Category = r.GetCategory(); !f.holdsCategory(d.Category) {
			unheld("category_left_out", "the category %s", quote(d.Category))
			d.Category = ""
		}
	}
	if len(d.Labels) == 0 {
		for _, l := range r.GetLabels() {
			if f.holdsLabel(l) {
				d.Labels = append(d.Labels, l)
			} else {
				unheld("label_left_out", "the label %s", quote(l))
			}
		}
	}
	if asked.GetActivation() == 0 && (r.GetStopped() || f.knownToClient() && f.TargetResource.GetStopped() && f.extends()) {
		f.Policies.Activation = pb.ActivationPolicy_ACTIVATION_POLICY_LEAVE_STOPPED
	}
	if asked.GetQuiesce() == 0 && f.sourceClient() != nil {
		f.Policies.Quiesce = pb.QuiescePolicy_QUIESCE_POLICY_ALWAYS
	}
	limits := proto.CloneOf(r.GetShareLimits())
	if f.deletesAtLimit() {
		limits = backend.NoLimits().Message()
	}
	// Where a client has no such limit at all, a torrent without one loses nothing.
	drop := func(l **pb.ShareLimit, code, what string) {
		if *l != nil && !(*l).GetUnlimited() {
			unheld(code, "a limit of the %s (%g minutes)", what, (*l).GetValue())
		}
		*l = nil
	}
	if limits != nil && f.targetClient().GetNoSeedingTimeLimit() {
		drop(&limits.SeedingMinutes, "seeding_limit_left_out", "seeding time")
	}
	if limits != nil && f.targetClient().GetNoIdleLimit() {
		drop(&limits.IdleMinutes, "idle_limit_left_out", "idle time")
	}
	d.ShareLimits, d.Stopped = f.carryAction(backend.LimitsOf(limits)).Message(), r.GetStopped()
}

// deletesAtLimit reports whether the target's client would delete the copy at a share limit, and notes why.
func (f *Facts) deletesAtLimit() bool {
	c, category := f.targetClient(), f.Destination.GetCategory()
	deletes, by := backend.DeletionOf(c).In(category)
	if deletes {
		if by != "" {
			by = " in the category " + quote(by)
		}
		f.unheld.Addf("limits_removed", "%s deletes files when a share limit is reached%s, so the copy gets no limits there", f.targetText(), by)
	}
	return deletes
}

// doomed says that the target's client is set to delete the torrent that it has already; "" if it is not.
func (f *Facts) doomed() string {
	tree := f.TargetTree
	if f.Operation == adopt {
		tree = f.SourceTree
	}
	if tree == nil || !tree.Header.GetDeletedAtLimit() {
		return ""
	}
	return deletesCopy(f.Target.Name)
}

func deletesCopy(daemon string) string {
	return "the torrent client at daemon " + daemon + " will delete its copy when the torrent reaches its share limit"
}

const removeLimits = "remove the torrent's limits there, or have it stopped instead"

// checkOutlivesLimit refuses to remove the source in favour of a copy that is going to be deleted.
func checkOutlivesLimit(f *Facts) *pb.ErrorDetail {
	if text := f.doomed(); text != "" && (f.Operation == evict || f.EvictAfter) {
		return failure(pb.ErrorCode_ERROR_CODE_UNSAFE_STATE, removeLimits, text)
	}
	return nil
}

// carryAction fits the action and the mode of share limits to the target, and notes what changes.
func (f *Facts) carryAction(l *backend.Limits) *backend.Limits {
	if l == nil || l.Action+l.Mode == "" {
		return l
	}
	note := f.unheld.Addf
	c := f.targetClient()
	if c == nil {
		return l
	}
	switch {
	case l.Action != "" && !c.GetLimitAction():
		note("limit_action_left_out", "%s cannot hold a torrent's own action at its share limit (%s); it does what it does for all torrents", f.targetText(),
			strings.ReplaceAll(l.Action, "_", " "))
		l.Action = ""
	case l.Action == backend.ActionRemoveWithFiles:
		note("limit_action_changed", "the torrent is set to be removed with its files at its share limit; the copy may become the last one, so %s only stops it", f.targetText())
		l.Action = backend.ActionStop
	}
	if !c.GetLimitMode() {
		if l.Mode == backend.ModeAll { // such a client has the other mode
			note("limit_mode_left_out", "%s cannot wait until all share limits are reached; the first one ends the seeding", f.targetText())
		}
		l.Mode = ""
	}
	return l
}

// checkClient refuses what the target's torrent client would.
func checkClient(f *Facts) *pb.ErrorDetail {
	c, id := f.targetClient(), f.SourceTree.Header.GetResource().GetIdentity()
	v1, v2 := id.GetInfohashV1() != "", id.GetInfohashV2() != ""
	switch {
	case v2 && !v1 && c.GetNoV2Only():
		return failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED_FORMAT, "choose a target with qBittorrent or a directory",
			f.targetText()+" does not support v2-only torrents")
	case v2 && v1 && c.GetNoHybrid():
		return failure(pb.ErrorCode_ERROR_CODE_UNSUPPORTED_FORMAT, "upgrade it to 4.0 or later, or choose another target",
			f.targetText()+" does not support hybrid torrents")
	case !f.holdsCategory(f.Destination.GetCategory()):
		return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "choose one without commas, backslashes, or slashes at its ends",
			fmt.Sprintf("destination.category: %s cannot hold %s", f.targetText(), quote(f.Destination.GetCategory())))
	}
	if i := slices.IndexFunc(f.Destination.GetLabels(), func(l string) bool { return !f.holdsLabel(l) }); i >= 0 {
		return failure(pb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT, "choose one without commas, and without spaces at its ends",
			fmt.Sprintf("destination.labels: %s cannot hold %s", f.targetText(), quote(f.Destination.GetLabels()[i])))
	}
	return nil
}

func (f *Facts) paddingFiles() int {
	return countFiles(f.SourceTree, func(s *File) bool { return s.Kind == kindPadding && f.synthesizes() })
}

// rereads is how many bytes the target's client reads of what it is given.
func (f *Facts) rereads() (n uint64, all bool) {
	how := f.targetClient().GetRereads()
	if f.unselected() != nil || f.paddingFiles() > 0 {
		how = f.targetClient().GetRereadsPartial()
	}
	for s := range f.requestedFiles {
		n += s.Logical
	}
	switch how {
	case pb.Reread_REREAD_ALL:
		return n, true
	case pb.Reread_REREAD_ONE_PIECE:
		return min(n, f.SourceTree.Header.GetTorrent().GetPieceBytes()), false
	}
	return 0, false
}

// arrival is nil where no torrent is registered.
func (f *Facts) arrival() *Arrival {
	if f.Operation != transfer || !f.SourceTree.Header.GetMetainfoAvailable() || f.knownToClient() {
		return nil
	}
	d := f.Destination
	a := &Arrival{Client: clientName(f.targetClient()), Category: d.GetCategory(), Labels: d.GetLabels(),
		ShareLimits: backend.LimitsOf(d.GetShareLimits()), Started: f.starts() || f.startsAfterMove()}
	a.RereadBytes, _ = f.rereads()
	a.RereadSeconds = a.RereadBytes / rereadRate
	return a
}

func (f *Facts) knownToClient() bool { return f.targetClient() != nil && f.TargetTree != nil }

// stateWarnings are for a transfer.
func (f *Facts) stateWarnings() (out term.Sentences) {
	add := out.Addf
	if f.compared != nil {
		out = append(out, f.compared.linkWarnings...)
	}
	if f.Mend != "" && f.TargetTree != nil {
		if shared := f.TargetTree.Header.GetSharedWith(); len(shared) > 0 {
			add("repairs_shared_files", "other torrents of daemon %s use files of this copy, %s for one: the corrupt ones are replaced for them too",
				f.Target.Name, shared[0])
		}
	}
	if n := f.newlySelected(); n > 0 {
		add("extends_selection", "the selection at daemon %s grows by %s; partial files that are replaced go to its trash", f.Target.Name, human.Count(n, "file"))
	}
	if f.knownToClient() {
		add("torrent_exists", "%s has the torrent already: its category, labels and share limits stay as they are there", f.targetText())
		return out
	}
	out = append(out, f.unheld...)
	if f.Resource.GetStopped() && !f.starts() {
		add("stays_stopped", "the torrent is stopped at daemon %s, and stays stopped at daemon %s ("+term.Start+")", f.Source.Name, f.Target.Name)
	}
	c := f.targetClient()
	if c == nil {
		return out
	}
	if category := f.Destination.GetCategory(); category != "" && c.GetCategoryAsLabel() {
		add("category_as_label", "%s has no categories: the torrent gets the label %s", f.targetText(), quote(backend.CategoryLabel+category))
	}
	if c.GetKind() == "transmission" && !f.starts() && !f.startsAfterMove() {
		add("saved_late", "%s saves a stopped torrent only after some minutes; if it crashes before that, check the copy's location and settings there",
			f.targetText())
	}
	if s := f.Resource.GetSeeding(); s.GetRatio() > 0 {
		add("ratio_reset", "no client can be given a ratio or a seeding time: %s counts from 0, not from ratio %.2f", f.targetText(), s.GetRatio())
	}
	if n := f.paddingFiles(); n > 0 {
		add("padding_files", "%s takes padding for files: %d files of zeros are made for it, as holes where the disk has them", f.targetText(), n)
	}
	if n, all := f.rereads(); all {
		took := "less than a minute"
		if d := time.Duration(n/rereadRate) * time.Second; d >= time.Minute {
			took = "about " + strings.TrimSuffix(d.Round(time.Minute).String(), "0s")
		}
		add("rechecked", "%s reads all %s once more before it seeds: %s at 100 MiB/s", f.targetText(), human.Size(n), took)
	}
	return out
}

// undoWarning says what no client can be told when a torrent that was given up is restored; "" if the job gives none up.
func (f *Facts) undoWarning() string {
	c, s := f.sourceClient(), f.Resource.GetSeeding()
	if c == nil || f.Operation != evict && !f.EvictAfter {
		return ""
	}
	return fmt.Sprintf("%s at daemon %s forgets the torrent's ratio (%.2f), its seeding time and the date it was added: "+
		"`jobs restore` brings back files and settings, but no client can be given these", clientName(c), f.Source.Name, s.GetRatio())
}
