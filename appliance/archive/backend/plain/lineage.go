package plain

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"weak"

	"signalbox/appliance/archive/files/beneath"
)

const (
	// largeFolder is the number of files from which snapshots share entries.
	largeFolder = 500
	// recentFor covers the steps of a job, each of which looks at the folder again.
	recentFor = 2 * time.Minute
	// recentEntries bounds what is kept for that time, beside one more folder of any size.
	recentEntries = 250_000
	// inheritFor bounds how long digests pass from one snapshot to the next, because the hash cache drops those that nobody asks for.
	inheritFor = 24 * time.Hour
)

// lineage has the latest entries of a large folder. A new snapshot takes over each one whose file is unchanged, with its digest, so
// further snapshots cost little memory and no lookups in the hash cache. It lives as long as any snapshot of the folder.
type lineage struct {
	mu     sync.Mutex // held during a walk or a recall, so that two at once do not both make all entries
	files  []*diskFile
	began  time.Time
	summed atomic.Pointer[summed]
}

// lineages finds them by resource.
type lineages struct {
	mu     sync.Mutex
	of     map[string]weak.Pointer[lineage]
	recent []recentLineage // the latest last
	timer  *time.Timer
}

type recentLineage struct {
	*lineage
	entries int
}

// get returns the lineage of a folder, which may be new and empty.
func (l *lineages) get(id string, now time.Time) *lineage {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := l.of[id].Value()
	if found != nil && now.Sub(found.began).Abs() < inheritFor {
		return found
	}
	if l.of == nil {
		l.of = map[string]weak.Pointer[lineage]{}
	}
	found = &lineage{began: now}
	l.of[id] = weak.Make(found)
	return found
}

// forget has the next snapshots ask the hash cache again.
func (l *lineages) forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.of, l.recent = nil, nil
}

// keepOnly forgets the folders that are gone.
func (l *lineages) keepOnly(ix *index) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id := range l.of {
		if ix.resources[id] == nil {
			delete(l.of, id)
		}
	}
}

// publish offers the entries of a snapshot to the next ones. The caller holds the lock of its lineage.
func (l *lineages) publish(s *snapshot) {
	if len(s.files) < largeFolder || !s.res.asOf.IsZero() {
		return
	}
	s.lineage.files = slices.Clone(s.files)
	s.lineage.trimSums()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.recent = slices.DeleteFunc(l.recent, func(r recentLineage) bool { return r.lineage == s.lineage })
	l.recent = append(l.recent, recentLineage{s.lineage, len(s.files)})
	oldest, entries := len(l.recent), 0
	for oldest > 0 && entries <= recentEntries {
		oldest--
		entries += l.recent[oldest].entries
	}
	l.recent = slices.Delete(l.recent, 0, oldest)
	if l.timer == nil {
		l.timer = time.AfterFunc(recentFor, l.release)
	}
	l.timer.Reset(recentFor)
}

func (l *lineages) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.recent = nil
}

// heir finds entries of a lineage. It is fastest in the order of their paths.
type heir struct {
	files []*diskFile
	next  int
}

// inherit returns the entry of a file that is exactly as it was; nil if there is none.
func (h *heir) inherit(path string, stat beneath.Stat) *diskFile {
	if h == nil {
		return nil
	}
	if h.next >= len(h.files) || h.files[h.next].path != path {
		var found bool
		h.next, found = slices.BinarySearchFunc(h.files, path, func(f *diskFile, path string) int { return strings.Compare(f.path, path) })
		if !found {
			return nil
		}
	}
	f := h.files[h.next]
	h.next++
	if f.stat != stat || f.young {
		return nil
	}
	return f
}

// inheritDigests takes over what another snapshot has learnt since the walk of this one. The caller holds the lock of the lineage.
func (s *snapshot) inheritDigests() {
	h := heir{files: s.lineage.files}
	for i, f := range s.files {
		if f.known {
			continue
		}
		if same := h.inherit(f.path, f.stat); same != nil && same.known {
			s.files[i] = same
			s.setExtra(i, f.extra())
		}
	}
}

// share publishes what a snapshot has learnt by reading.
func (b *Backend) share(s *snapshot) {
	if s.lineage == nil {
		return
	}
	s.lineage.mu.Lock()
	defer s.lineage.mu.Unlock()
	b.lineages.publish(s)
}
