package history

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"

	"signalbox/appliance/archive/snapshot"
)

// TimeError says that the backup has a path, but not as of the wanted time.
type TimeError struct {
	// Oldest is set if the time lies before all snapshots.
	Oldest time.Time
}

func (e *TimeError) Error() string {
	if e.Oldest.IsZero() {
		return "it did not exist at that time"
	}
	return "the oldest snapshot is later"
}

// Find returns a typed path as of a time, however its accents are composed. Without a time it is the last that the backup has. Then
// there are two if a large change has touched the path, and only the user can choose: the snapshot before it, and the newest.
//
// It fails with snapshot.ErrNoPath if no record has the path, and otherwise with a *TimeError.
func (h *History) Find(typed string, asOf time.Time) ([]*Found, error) {
	last, err := h.last(typed)
	if err != nil {
		return nil, err
	}
	if asOf.IsZero() {
		return h.aroundLargeChange(last)
	}
	found, err := h.asOf(last.Path, asOf)
	return []*Found{found}, err
}

// last finds a typed path in the last record that has it and can be read.
func (h *History) last(typed string) (found *Found, _ error) {
	var unreadable error
	for _, path := range slices.Compact([]string{typed, norm.NFC.String(typed), norm.NFD.String(typed)}) {
		for _, r := range slices.Backward(slices.Concat(h.orphans, h.Snapshots)) {
			// The snapshots that had the last version of a deleted file may have expired before an earlier one.
			if found != nil && (!r.Deleted || r.Number < found.Number) {
				continue
			}
			f, err := h.in(r, path)
			if unreadable = cmp.Or(unreadable, err); h.tolerate(err) != nil {
				return nil, err
			}
			if f != nil && (found == nil || !isDir(f.Entry)) {
				found = f
			}
		}
		if found != nil {
			return found, nil
		}
	}
	return nil, cmp.Or(unreadable, snapshot.ErrNoPath)
}

// first is nil if none of the records has the path.
func (h *History) first(records []*Record, path string) (*Found, error) {
	for _, r := range records {
		if found, err := h.in(r, path); found != nil || err != nil {
			return found, err
		}
	}
	return nil, nil
}

func (h *History) aroundLargeChange(last *Found) ([]*Found, error) {
	if len(h.Snapshots) == 0 {
		return []*Found{last}, nil
	}
	newest := h.Snapshots[len(h.Snapshots)-1]
	pinned := h.numbered(newest.Pinned)
	if pinned == nil {
		return []*Found{last}, nil
	}
	before, err := h.in(pinned, last.Path)
	if err != nil || before == nil {
		return []*Found{last}, err
	}
	after, err := h.in(newest, last.Path)
	if after == nil || newest.Files == 0 {
		return []*Found{before}, err
	}
	earlier, err := h.in(h.beforeSteps(pinned), last.Path)
	for _, side := range []*Found{earlier, before} {
		if side != nil && !sameContent(side.Entry, after.Entry) {
			return []*Found{side, after}, err
		}
	}
	return []*Found{after}, err
}

// maxSteps ends the search for the start of a large change in a directory where every run changes many files.
const maxSteps = 4

// beforeSteps passes the snapshots up to the pinned one that have each lost many files, since damage often spans several runs.
func (h *History) beforeSteps(pinned *Record) *Record {
	i, _ := h.index(pinned.Number)
	for steps := 0; steps < maxSteps && i > 0 && h.Snapshots[i].Lost > snapshot.FewFiles; steps++ {
		i--
	}
	return h.Snapshots[i]
}

func sameContent(a, b *snapshot.Entry) bool {
	return a != nil && b != nil && a.Kind == b.Kind && a.Hash == b.Hash && a.Target == b.Target
}

// asOf falls back on the files that were deleted later. Their records have only a part of a directory, so a snapshot goes first for that.
func (h *History) asOf(path string, at time.Time) (*Found, error) {
	var records []*Record
	then := h.At(at)
	if then != nil {
		records = append(records, then)
	}
	for _, r := range h.orphans {
		if r.AsOf.Equal(at) {
			if file, err := h.in(r, path); err != nil || file != nil && !isDir(file.Entry) {
				return file, err
			}
		}
		if r.Time.After(at) && path != "" {
			records = append(records, r)
		}
	}
	if found, err := h.first(records, path); found != nil || err != nil {
		return found, err
	}
	if then == nil && len(h.Snapshots) > 0 {
		return nil, &TimeError{Oldest: h.Snapshots[0].AsOf}
	}
	return nil, &TimeError{}
}

// Selection is a path in one snapshot, for extracting it.
type Selection struct {
	Path string    `json:"path"`
	AsOf time.Time `json:"as_of"`
	// State leaves out what is known to be damaged, and names that as Unread. Its tree is one of the history's Reader.
	State snapshot.State `json:"state"`
	Bytes int64          `json:"bytes"` // 0 if that is not known
	// Unread counts the paths that the run could not read, if the whole directory is selected.
	Unread int `json:"unread"`
	// Damage is set if there may have been a later version.
	Damage string `json:"damage"`
}

// Select leaves out the directories whose trees are damaged, so that the others still come back.
func (h *History) Select(f *Found) (s Selection, err error) {
	s = Selection{Path: f.Path, AsOf: f.AsOf, State: snapshot.State{Tree: f.Root, Attrs: f.Attrs}, Bytes: f.Entry.Size}
	if h.Damage != nil {
		s.Damage = h.Damage.Error()
	}
	if !isDir(f.Entry) {
		return s, nil
	} else if f.Path == "" {
		s.Bytes, s.Unread = f.Bytes, f.UnreadCount
	}
	note := func(p snapshot.Problem) {
		if f.Path == "" || strings.HasPrefix(p.Path+"/", f.Path+"/") {
			s.State.Unread = append(s.State.Unread, p)
		}
	}
	for _, p := range f.Unread { // a migrated snapshot names the versions that had expired
		if e, err := h.entry(f.Root, p.Path); p.Cause == snapshot.Damaged && e == nil && err == nil {
			note(p)
		}
	}
	s.State.Tree, err = h.Reader.Readable(h.ctx, "", f.Root, func(dir string) {
		note(snapshot.Problem{Path: dir, Cause: snapshot.Damaged, Detail: "the list of its files is lost"})
	})
	return s, err
}
