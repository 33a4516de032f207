package preflight

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/files/pathrule"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/term"
)

// omission is why an entry that was asked for is left out.
type omission struct {
	code pb.ErrorCode
	why  string
}

// resolve decides, once both sides are known, what a job takes and what it leaves out.
func (f *Facts) resolve() {
	f.leftOut = map[uint32]omission{}
	if f.Mend != "" {
		if f.compared = f.mendComparison(); f.SourceTree.plain() { // a torrent's folders are those that the target's client has
			f.directories = f.takenDirectories()
		}
		return
	}
	f.allDirectories = f.SourceTree.plain() && f.Choice.everything()
	f.skipIgnored()
	switch f.Operation {
	case transfer:
		f.skipUnwantedLinks()
		f.omitUnfit()
		f.omitDiffering()
	case evict:
		f.omitUnkept()
	}
	f.omitWholeDatabases()
	f.Requested = f.Requested.Minus(archive.Indices(slices.Collect(maps.Keys(f.leftOut))...))
	f.directories = f.takenDirectories()
	if f.Operation != transfer {
		return
	}
	for d := range f.SourceTree.directories {
		// A definition names all directories or those above its files, and nothing between.
		if _, out := f.leftOut[d.Index]; !out && f.SourceTree.plain() && f.Choice.everything() && !f.takes(d) && !f.ignores(d) {
			f.leftOut[d.Index] = omission{pb.ErrorCode_ERROR_CODE_PATH_UNSAFE, "empty directories are carried only if the target tells all directories apart"}
		}
	}
	there := f.standing()
	f.narrowed = f.changesOnly() && !f.mustReadAll
	if there != nil {
		f.compared = compare(f, there)
	}
	if f.deferExcess() {
		f.directories = f.takenDirectories()
		if there != nil {
			f.compared = compare(f, there)
		}
	}
}

// skipUnwantedLinks does without those links of a torrent that the target has not selected, as in every copy that an older
// daemon made. A link alone extends no selection, so asking for them would keep such a copy from being mended.
func (f *Facts) skipUnwantedLinks() {
	if f.Choice.ByIndex || f.TargetTree == nil || f.SourceTree.plain() {
		return
	}
	var unwanted []uint32
	for s := range f.requestedFiles {
		if t, ok := f.TargetTree.find(s.Index); ok && s.Kind == kindSymlink && !t.Selected {
			unwanted = append(unwanted, s.Index)
		}
	}
	f.Requested = f.Requested.Minus(archive.Indices(unwanted...))
}

// takenDirectories are the directories that the job takes.
func (f *Facts) takenDirectories() archive.IndexSet {
	above := map[string]bool{}
	for s := range f.requestedFiles {
		markAbove(above, s.Path)
	}
	var list []uint32
	for d := range f.SourceTree.directories {
		if _, out := f.leftOut[d.Index]; f.allDirectories && !out && !f.ignoredDirectories.Contains(d.Index) || above[d.Path] {
			list = append(list, d.Index)
		}
	}
	return archive.Indices(list...)
}

// parentOf is the directory of a path, "" for the top of a tree.
func parentOf(path string) string { return path[:max(strings.LastIndexByte(path, '/'), 0)] }

// markAbove adds the directories above a path to a set.
func markAbove(set map[string]bool, path string) {
	for dir := parentOf(path); dir != "" && !set[dir]; dir = parentOf(dir) {
		set[dir] = true
	}
}

// takes reports whether an entry of the source is part of the job.
func (f *Facts) takes(s *File) bool {
	return f.Requested.Contains(s.Index) || f.directories.Contains(s.Index)
}

// taken yields the requested files, then the job's directories.
func (f *Facts) taken(yield func(*File) bool) {
	for s := range f.SourceTree.entries {
		if f.takes(s) && !yield(s) {
			return
		}
	}
}

// omitUnfit leaves out what cannot be carried and what the target cannot hold. Files that were named by index, and those
// of a torrent, are left to the checks that refuse them.
func (f *Facts) omitUnfit() {
	if f.Choice.ByIndex || f.profile() == nil {
		return
	}
	for s := range f.SourceTree.entries {
		switch {
		case s.Kind == kindUncarried && f.Choice.covers(s.Path) && !f.ignores(s):
			f.leftOut[s.Index] = omission{pb.ErrorCode_ERROR_CODE_UNSUPPORTED_FORMAT, s.extra().Note}
		case s.Kind == kindSymlink && f.Requested.Contains(s.Index) && !f.holdsSymlinks():
			f.leftOut[s.Index] = omission{pb.ErrorCode_ERROR_CODE_FILESYSTEM_LIMIT, "the target's file system has no symbolic links"}
		}
	}
	if !f.SourceTree.plain() {
		return
	}
	f.directories = f.takenDirectories()
	list := slices.SortedFunc(f.taken, func(a, b *File) int { return strings.Compare(a.Path, b.Path) })
	folded, lost := map[string]string{}, map[string]omission{}
	for _, s := range list {
		if _, out := f.leftOut[s.Index]; out {
			continue
		}
		o, unfit := lost[parentOf(s.Path)]
		if !unfit {
			o, unfit = f.unfit(s, folded)
		}
		if !unfit {
			continue
		}
		f.leftOut[s.Index] = o
		if s.Kind == kindDirectory {
			lost[s.Path] = o
			// STAGE skips a directory whose name the target cannot hold, but not one that it would take for another.
			if pathrule.CheckTarget(s.Path, 0, f.profile()) == nil {
				f.allDirectories = false
			}
		}
	}
}

// unfit tells why the target cannot hold an entry. folded has the paths that it holds so far, as it reads them.
func (f *Facts) unfit(s *File, folded map[string]string) (omission, bool) {
	if broken, ok := errors.AsType[*pathrule.Error](f.checkName(s.Path, s.Logical)); ok {
		return omission{broken.Code, broken.Rule}, true
	}
	if !pathrule.Folds(f.profile()) {
		return omission{}, false
	}
	key := pathrule.Fold(s.Path, f.profile())
	if other, taken := folded[key]; taken {
		return omission{pb.ErrorCode_ERROR_CODE_PATH_CONFLICT, fmt.Sprintf("the target does not tell %s from %s", quote(s.Path), quote(other))}, true
	}
	folded[key] = s.Path
	return omission{}, false
}

// omitsUnstorable reports a file that is left out because the target cannot hold its name or size. Unlike an ignored one, a user
// would miss it.
func (f *Facts) omitsUnstorable() bool {
	for s := range f.SourceTree.entries {
		if _, out := f.leftOut[s.Index]; out && s.Kind == kindRegular && f.checkName(s.Path, s.Logical) != nil {
			return true
		}
	}
	return false
}

func (f *Facts) holdsSymlinks() bool {
	p := f.contentRoot().GetPublishing()
	return p == nil || p.GetSupportsSymlink()
}

// omissions names the first entries that are left out, with their reasons, in a text that leaves a message room for advice.
func (f *Facts) omissions() (first *File, text string) {
	var list []string
	room := 600
	for s := range f.SourceTree.entries {
		o, out := f.leftOut[s.Index]
		if !out {
			continue
		}
		item := fmt.Sprintf("%s (%s)", quote(s.Path), o.why)
		if room -= len(item); first == nil {
			first = s
		} else if room < 0 {
			list = append(list, fmt.Sprintf("and %d more", len(f.leftOut)-len(list)))
			break
		}
		list = append(list, item)
	}
	return first, strings.Join(list, ", ")
}

// consentKey is the detail of a refusal that names the field of the request which would lift it.
const consentKey = archive.ConsentDetail

// checkConsent is the last check, so that nobody agrees to a job that cannot be done.
func checkConsent(f *Facts) *pb.ErrorDetail {
	if len(f.leftOut) == 0 || f.LeaveOut {
		return nil
	}
	first, text := f.omissions()
	what, next := "cannot be copied to", "continue with the rest"
	if f.Operation == evict {
		what, next = "would be lost, having no copy at", "refresh the copy first"+term.Refresh+", or evict only the rest"
	}
	return failure(f.leftOut[first.Index].code, fmt.Sprintf("%s"+term.LeaveOut+": what is left out stays at daemon %s", next, f.Source.Name),
		fmt.Sprintf("%s %s daemon %s: %s", entryCount(len(f.leftOut)), what, f.Target.Name, text),
		consentKey, "leave_out", "path", first.Path, "left_out", fmt.Sprint(len(f.leftOut)))
}

func entryCount(n int) string { return human.Plural(n, "entry", "entries") }
