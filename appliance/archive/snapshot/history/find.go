package history

import (
	"slices"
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
// there are two if a large change has touched the path, and only the user can choose: the pinned snapshot, and the newest.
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

// last finds a typed path in the last record that has it.
func (h *History) last(typed string) (*Found, error) {
	records := slices.Concat(h.orphans, h.Snapshots)
	slices.Reverse(records)
	for _, path := range slices.Compact([]string{typed, norm.NFC.String(typed), norm.NFD.String(typed)}) {
		found, err := h.first(records, path)
		if err != nil {
			return nil, err
		} else if found == nil {
			continue
		}
		// The snapshots that had the last version of a deleted file may have expired before an earlier one.
		later := slices.DeleteFunc(records, func(r *Record) bool { return !r.Deleted || r.Number < found.Number })
		if file, err := h.first(later, path); err != nil || file != nil && !isDir(file.Entry) {
			return file, err
		}
		return found, nil
	}
	return nil, snapshot.ErrNoPath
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
	switch {
	case after == nil || newest.Files == 0:
		return []*Found{before}, err
	case sameContent(before.Entry, after.Entry):
		return []*Found{after}, nil
	}
	return []*Found{before, after}, nil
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

// State is what a restore of the path reads. Its Unread names the files of a migrated snapshot whose versions had expired.
func (h *History) State(f *Found) snapshot.State {
	state := snapshot.State{Tree: f.Root, Attrs: f.Attrs}
	for _, p := range f.Unread {
		if e, err := h.entry(f.Root, p.Path); p.Cause == snapshot.Damaged && e == nil && err == nil && isDir(f.Entry) {
			state.Unread = append(state.Unread, p)
		}
	}
	return state
}
