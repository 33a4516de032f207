package policy

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive/control/preflight"
	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/archive/files/sniff"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

const (
	// defaultRefreshLimit is the percentage of a copy that refreshes may remove or replace within the window.
	defaultRefreshLimit = 30
	// By default, so few files and lost bytes count as ordinary edits even in a small folder.
	fewFiles = 20
	fewBytes = 1 << 20
	// One refresh may change only fewAtOnce of them, and only sweepFiles if that is two thirds of the folder or more.
	fewAtOnce  = 10
	sweepFiles = 2
	// fewLines is how many bytes a lone file may lose, whatever their share, unless nothing is left.
	fewLines = 64 << 10
	// fewGarbled files that have stopped being what they were may be chance, in a folder or in a whole root.
	fewGarbled = 2
)

// gitObject matches the files that git names after their content, and so never changes.
var gitObject = regexp.MustCompile(`\.git/(.+/)?objects/([0-9a-f]{2}/[0-9a-f]{38,62}|pack/pack-[0-9a-f]{40,64}\.pack)$`)

// refreshWindow is how long the changes of refreshes add up. It is shorter than batch.Kept, since items record approvals.
func (r *Rule) refreshWindow() time.Duration { return max(7*day, 4*r.Every) }

// turnover compares an earlier state of a copy with the result of a planned refresh, by the paths that changed in between.
// A file counts once however often it was edited, and not at all if the earlier state lacked it.
type turnover struct {
	paths     map[string]sizeChange
	refreshes int
	before    preflight.Baseline
	settled   map[fileChange]bool // these do not count
	gitObject string              // the first that gets other bytes
	gitHead   string              // of the first repository that is removed
	encrypted string              // see encryption

	garbled      map[string]bool // paths
	firstGarbled string          // by the planned refresh
}

// fileChange is an edit that leads to a digest, or a removal.
type fileChange struct {
	path   string
	change preflight.Change
	sha256 [32]byte
}

type sizeChange struct {
	before  *int64 // nil: the file did not exist
	after   int64
	unclear bool // some change is not known to have been an edit
}

// rewind goes back to the state before one more refresh.
func (t *turnover) rewind(before preflight.Baseline, changes []preflight.PlannedFile) {
	if t.paths == nil {
		t.paths, t.garbled = map[string]sizeChange{}, map[string]bool{}
	}
	for _, head := range before.LostHeads {
		if t.refreshes == 0 && !t.settled[fileChange{path: head, change: preflight.Gone}] {
			t.gitHead = cmp.Or(t.gitHead, head)
		}
	}
	changes = slices.DeleteFunc(slices.Clone(changes), func(f preflight.PlannedFile) bool { return t.settled[fileChange{f.Path, f.Change, f.SHA256}] })
	if t.refreshes == 0 {
		t.encrypted = encryption(changes)
	}
	given := map[[32]byte]bool{} // no edit gives several files the same bytes
	for _, f := range changes {
		if f.Verdict == sniff.Garbled {
			t.noteGarbled(f.Path)
		}
		if f.Change == preflight.Changed && f.OldBytes != nil && t.refreshes == 0 && gitObject.MatchString(f.Path) {
			t.gitObject = cmp.Or(t.gitObject, f.Path)
		}
		if preflight.InGitDir(f.Path) { // git replaces most of these files whenever it packs them
			continue
		}
		size, seen := t.paths[f.Path]
		if !seen && f.Change != preflight.Gone {
			size.after = bytesInPlace(f, before, changes)
		}
		size.before = f.OldBytes
		size.unclear = size.unclear || f.Verdict != sniff.Revised || given[f.SHA256]
		given[f.SHA256] = true
		t.paths[f.Path] = size
	}
	t.before = before
	t.refreshes++
}

func (t *turnover) noteGarbled(name string) {
	t.garbled[name] = true
	if t.refreshes == 0 {
		t.firstGarbled = cmp.Or(t.firstGarbled, name)
	}
}

// unusual says how the turnover exceeds a rule's limit; "" if it does not. Only bytes that are removed or cut off count, because
// one large database that changes daily would otherwise always be held. Files that still look like what they were do not count, unless
// others beside them do not, or the user has set a limit.
func (t *turnover) unusual(limit int) string {
	var files, suspects, lost int64
	for name, size := range t.paths {
		database, isCompanion := folder.DatabaseOf(name)
		if _, changed := t.paths[database]; changed && isCompanion { // a checkpoint moves a WAL into its database
			continue
		}
		if size.before != nil {
			files++
			lost += max(0, *size.before-size.after)
		}
		if size.before != nil && (size.unclear || t.firstGarbled != "" || limit != 0) {
			suspects++
		}
	}
	percent := int64(cmp.Or(limit, defaultRefreshLimit))
	// Changes in .git do not count, so its files must not make the others' share look small.
	allFiles := t.before.CopyFiles - t.before.GitFiles
	allBytes := t.before.CopyBytes - t.before.GitBytes
	areMany := func(n int64) bool { return limit != 0 || n > fewFiles || t.refreshes == 1 && isSweeping(n, allFiles) }
	var what string
	switch {
	case percent == 100 || t.before.CopyFiles == 0: // previews of earlier versions have no baseline
		return ""
	case t.garbling() != "":
		return t.garbling()
	case t.gitObject != "":
		return fmt.Sprintf("files of a git repository that git never changes were overwritten, such as %q", t.gitObject)
	case t.gitHead != "":
		return fmt.Sprintf("it would remove the git repository %q", path.Dir(t.gitHead))
	case allFiles == 1 && lost <= fewLines && lost < allBytes:
		return ""
	case allFiles > 1 && suspects*100 > percent*allFiles && areMany(suspects):
		what = fmt.Sprintf("remove or replace %d of %s", suspects, human.Count(allFiles, "file"))
	case lost*100 > percent*allBytes && (areMany(files) || lost > fewBytes):
		what = fmt.Sprintf("remove %s of %s", human.Size(uint64(lost)), human.Size(uint64(allBytes)))
	case limit == 0:
		return t.encrypted
	default:
		return ""
	}
	if t.refreshes > 1 {
		what += ", counting " + human.Plural(t.refreshes-1, "earlier refresh", "earlier refreshes")
	}
	return fmt.Sprintf("it would %s (the limit is %d%%)", what, percent)
}

// garbling says that more than a few files seem to be encrypted; "" if they do not.
func (t *turnover) garbling() string {
	if t.firstGarbled == "" || len(t.garbled) <= fewGarbled {
		return ""
	}
	return fmt.Sprintf("%d files no longer look like what they were, such as %q, so they may have been encrypted", len(t.garbled), t.firstGarbled)
}

// isSweeping reports more changes at once than the allowance of a small folder covers.
func isSweeping(changed, files int64) bool {
	return changed == files || changed > sweepFiles && 3*changed >= 2*files || changed > fewAtOnce
}

// diskChange says how the source's disks differ from those of an earlier transfer; "" if nothing is known to.
func diskChange(was, now *preflight.Disks) string {
	if now == nil {
		return ""
	}
	was = cmp.Or(was, &preflight.Disks{}) // versions that report no disks write no marks either
	if now.RootMark != was.RootMark || was.RootFingerprint != "" && now.RootFingerprint != was.RootFingerprint {
		return "the source's root was accepted anew, so it may be another disk"
	}
	return lostMount(was, now)
}

func lostMount(was, now *preflight.Disks) string {
	if was == nil || now == nil {
		return ""
	}
	for _, mount := range was.Mounts {
		if !slices.Contains(now.Mounts, mount) {
			return fmt.Sprintf("%q is no longer mounted at the source", mount)
		}
	}
	return ""
}

// truncation names a file that shrank without a sign of an edit and is not among the approved ones; "" if there is none.
func truncation(approved, now []string) string {
	for _, name := range now {
		if !slices.Contains(approved, name) {
			return fmt.Sprintf("%q has shrunk at the source but kept its modification time, so it may be damaged", name)
		}
	}
	return ""
}

// alteration is truncation for a file that was renamed and has other bytes.
func alteration(approved, now []preflight.Alteration) string {
	for _, a := range now {
		if !slices.Contains(approved, a) {
			return fmt.Sprintf("%q has the size and modification time that %q had, but other bytes, so it may be damaged", a.To, a.From)
		}
	}
	return ""
}

// foreignFiles says what the copy has that is not known to have come from the source, beyond an approved preview, which may be nil.
func foreignFiles(approved, now *preflight.Baseline) string {
	approved = cmp.Or(approved, &preflight.Baseline{})
	switch {
	case now.Conflicts.Count > approved.Conflicts.Count:
		return "it would replace " + now.Conflicts.Text("") + " that did not come from this source"
	case now.Unrelated && !approved.Unrelated:
		return "a folder of that name is there already, and has none of the source's files"
	}
	return ""
}

// leftovers is foreignFiles for those that a refresh would remove.
func leftovers(approved, now *preflight.Baseline) string {
	if now.Leftovers.Count <= cmp.Or(approved, &preflight.Baseline{}).Leftovers.Count {
		return ""
	}
	return "the existing copy has " + now.Leftovers.Text("") + " that the directory lacks; approving moves what you have deleted to the versions"
}

// joinReasons leaves out the empty ones.
func joinReasons(reasons ...string) string {
	return strings.Join(slices.DeleteFunc(reasons, func(why string) bool { return why == "" }), "; also, ")
}

// evictedFiles says which evicted files a refresh would take from a copy, unless the hold's approval has covered the same ones.
func evictedFiles(tx store.Reader, h *HeldRefresh, now *preflight.Baseline, source, target string) (string, error) {
	if now.Evicted.Count == 0 {
		return "", nil
	}
	if h.approved {
		approved, _, err := preflight.PreviewByNo(tx, h.previewNo)
		if err != nil || approved.Baseline.EvictedSHA256 == now.EvictedSHA256 {
			return "", err
		}
	}
	return fmt.Sprintf("after their eviction, %[1]s changed or vanished at %[2]s, so %[3]s may have the last good copy; "+
		"if that was not intended, run `signalbox versions restore %[4]s --from %[3]s --to %[2]s` for each file, or for the whole folder",
		now.Evicted.Text(""), source, target, human.ShellWord(now.Evicted.First[0])), nil
}

// refreshRisk says why a refresh needs approval; "" if it does not. h is its hold so far, or else the one that it would get,
// and learns whether new files may be copied meanwhile.
func refreshRisk(tx store.Reader, r *Rule, sourceNo int64, h *HeldRefresh, p *preflight.Preview) (string, error) {
	changes, err := preflight.ChangedFiles(tx, p.No)
	if err != nil {
		return "", err
	}
	if h.approved {
		return beyondApproval(tx, r, h, p, changes)
	}
	why, err := riskOfChanges(tx, r, sourceNo, h, p, changes)
	return joinReasons(leftovers(nil, &p.Baseline), why), err
}

func riskOfChanges(tx store.Reader, r *Rule, sourceNo int64, h *HeldRefresh, p *preflight.Preview, changes []preflight.PlannedFile) (string, error) {
	damage := cmp.Or(truncation(nil, p.Baseline.Truncated), alteration(nil, p.Baseline.Altered))
	// No other folder can have the place of a backup's copy, so adding to it is safe whatever it has.
	h.takesNew = r.Backup != nil && damage == "" && hasOwnNewFiles(changes)
	if why := foreignFiles(nil, &p.Baseline); why != "" {
		return why, nil
	}
	history, err := selectTransfers(tx, sourceNo, h, p.Draft.GetDestination())
	if err != nil {
		return "", err
	}
	if why, err := changeSinceMirrored(tx, history, p); err != nil || why != "" {
		var t turnover // ransomware also destroys a root's mark, and a new disk alone would invite an approval
		t.rewind(p.Baseline, changes)
		return joinReasons(t.garbling(), why), err
	}
	if damage != "" {
		return damage, nil
	}
	before, err := baselineAt(tx, h.Since, history, p.Baseline)
	if err != nil {
		return "", err
	}
	h.takesNew = h.takesNew || hasOwnNewFiles(changes) && !removesAll(changes, p.Baseline.CopyFiles)
	since := h.Since.Add(-r.refreshWindow()) // from the start of the hold, so that waiting does not end it
	recent, baseJobNo := recentRefreshes(history, since)
	why, counted, err := unusualTurnover(tx, r, before, changes, recent, nil)
	if err != nil || why == "" {
		return "", err
	}
	// A disk that was away gets the changes of many weeks at once, which were each judged when another copy took them.
	settled, err := selectSettledChanges(tx, sourceNo, h, baseJobNo, since)
	if err == nil && len(settled) > 0 {
		why, counted, err = unusualTurnover(tx, r, before, changes, recent, settled)
	}
	if err != nil || why == "" {
		return "", err
	}
	h.takenSince, err = takenSince(tx, r, h.Since, recent, counted)
	if !h.takenSince.IsZero() {
		why += "; the copy has taken other changes since " + AsOf(h.takenSince)
	}
	return why, err
}

// baselineAt leaves out the files that were added to a copy since its hold began, which would make the same loss look smaller.
func baselineAt(tx store.Reader, heldAt time.Time, history []pastTransfer, b preflight.Baseline) (preflight.Baseline, error) {
	for _, past := range history {
		if past.mirrored || past.endedAt.Before(heldAt) {
			break
		}
		earlier, _, err := preflight.PreviewByNo(tx, past.previewNo)
		if err != nil {
			return b, err
		}
		if was := earlier.Baseline; was.CopyFiles > 0 {
			b.CopyFiles, b.CopyBytes, b.GitFiles, b.GitBytes = was.CopyFiles, was.CopyBytes, was.GitFiles, was.GitBytes
		}
	}
	return b, nil
}

// recentRefreshes returns the refreshes whose changes add up, and the job that left the copy as it was before them; 0: none did.
func recentRefreshes(history []pastTransfer, since time.Time) (recent []pastTransfer, baseJobNo int64) {
	for _, past := range history {
		if past.endedAt.Before(since) || past.mirrored && !past.unattended {
			return recent, past.jobNo
		}
		if past.mirrored {
			recent = append(recent, past)
		}
	}
	return recent, 0
}

// unusualTurnover compares the result of a refresh with the copy as it is, and as it was before each recent refresh.
// It also returns how many of those it has counted.
func unusualTurnover(tx store.Reader, r *Rule, before preflight.Baseline, changes []preflight.PlannedFile, recent []pastTransfer,
	settled map[fileChange]bool) (string, int, error) {
	t := turnover{settled: settled}
	t.rewind(before, changes)
	for _, past := range recent {
		if t.unusual(r.RefreshLimit) != "" {
			break
		}
		earlier, _, err := preflight.PreviewByNo(tx, past.previewNo)
		if err != nil {
			return "", 0, err
		}
		changes, err = preflight.ChangedFiles(tx, past.previewNo)
		if err != nil {
			return "", 0, err
		}
		t.rewind(earlier.Baseline, changes)
	}
	return t.unusual(r.RefreshLimit), t.refreshes - 1, nil
}

// changeSinceMirrored looks for an undo or a change of disks since the copy last equalled its source. A transfer that only added
// files from a new disk does not make that disk trusted.
func changeSinceMirrored(tx store.Reader, history []pastTransfer, p *preflight.Preview) (string, error) {
	for _, past := range history {
		if past.undone {
			return "a user has undone the last refresh", nil
		}
		earlier, _, err := preflight.PreviewByNo(tx, past.previewNo)
		if err != nil {
			return "", err
		}
		why := diskChange(earlier.Baseline.Disks, p.Baseline.Disks)
		if p.Baseline.KnownRoot {
			why = lostMount(earlier.Baseline.Disks, p.Baseline.Disks)
		}
		if why != "" || past.mirrored || !earlier.Draft.GetBaseline().GetBackendHasResource() {
			return why, nil
		}
	}
	return "", nil
}

// beyondApproval judges only what the approved preview did not show, so that a folder in daily use can be approved at all.
func beyondApproval(tx store.Reader, r *Rule, h *HeldRefresh, p *preflight.Preview, changes []preflight.PlannedFile) (string, error) {
	approved, _, err := preflight.PreviewByNo(tx, h.previewNo)
	if err != nil {
		return "", err
	}
	shown, err := preflight.ChangedFiles(tx, h.previewNo)
	if err != nil {
		return "", err
	}
	agreed := make(map[string]preflight.PlannedFile, len(shown))
	rest := p.Baseline
	for _, f := range shown {
		agreed[f.Path] = f
		if f.Change == preflight.Gone && !preflight.InGitDir(f.Path) {
			rest.CopyFiles = max(rest.GitFiles+1, rest.CopyFiles-1)
			rest.CopyBytes = max(rest.GitBytes, rest.CopyBytes-int64(f.Logical))
		}
	}
	rest.LostHeads = slices.DeleteFunc(slices.Clone(rest.LostHeads), func(head string) bool {
		return slices.Contains(approved.Baseline.LostHeads, head)
	})
	var t turnover
	t.rewind(rest, slices.DeleteFunc(changes, func(f preflight.PlannedFile) bool {
		was := agreed[f.Path]
		isWorse := f.Verdict == sniff.Garbled && was.Verdict != sniff.Garbled && was.SHA256 != f.SHA256
		return was.Change == f.Change && was.Logical <= f.Logical && !isWorse // a log goes on growing
	}))
	why := cmp.Or(foreignFiles(&approved.Baseline, &p.Baseline), leftovers(&approved.Baseline, &p.Baseline),
		diskChange(approved.Baseline.Disks, p.Baseline.Disks),
		truncation(approved.Baseline.Truncated, p.Baseline.Truncated), alteration(approved.Baseline.Altered, p.Baseline.Altered), t.unusual(r.RefreshLimit))
	if why == "" {
		return "", nil
	}
	return "beyond what was approved, " + why, nil
}
