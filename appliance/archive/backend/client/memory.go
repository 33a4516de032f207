package client

import (
	"slices"
	"sync"
	"time"

	"signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/files/beneath"
)

// memory keeps between listings what would cost a call or a look at the disk for every torrent.
type memory struct {
	torrents table[Torrent]     // by resource, as last listed
	searches table[*linkSearch] // by handle, since the last listing of all
	shapes   table[shape]       // by handle
	walks    table[*walk]       // by handle

	mu      sync.Mutex
	watches []*watch // the latest last
	// disturbances counts the times that watched files were found changed.
	disturbances uint64
}

// table is a map that is safe for concurrent use.
type table[V any] struct{ rows sync.Map }

func (t *table[V]) get(key string) (v V, found bool) {
	row, _ := t.rows.Load(key)
	v, found = row.(V)
	return v, found
}

func (t *table[V]) put(key string, v V) { t.rows.Store(key, v) }

func (t *table[V]) keepOnly(keys map[string]bool) {
	for key := range t.rows.Range {
		if !keys[key.(string)] {
			t.rows.Delete(key)
		}
	}
}

// shape is what only the list of its files tells about a torrent. It is kept until the client's sums change, or
// refreshSelections finds another list.
type shape struct {
	bytes, wantedBytes int64
	listDigest         uint64 // zero: the client did not give the list
	v2                 string
	files              uint32
	logical, selected  uint64
	selection          *archivepb.IndexSet // never changed
	privacy            archivepb.Privacy
	wanted             outline // of the selected files; zero: their names are not known
	largest            File    // of those
	// own is what was found of the torrent's files when those at its place were as in disk; nil: nobody has looked.
	disk *onDisk
	own  ownFiles
}

// watch is a torrent whose tree was asked for lately. A client does not notice that files change or vanish, and looking at
// those of all torrents would take too long; so a listing looks at these. It is never changed.
type watch struct {
	t         Torrent
	at        time.Time
	root      *beneath.Root
	files     map[string]beneath.Stat // zero: not there
	revision  string                  // empty if there are more files than those
	completed uint64
	complete  bool
	newest    backend.NewestMtime
}

const (
	maxWatched     = 20_000 // files of all torrents
	maxWatchedEach = 5_000
	// watchedFor ends the watch of a torrent that is complete, and whose client says so: Doubt looks at those far more cheaply.
	watchedFor = time.Hour
)

func (m *memory) met(list ...Torrent) {
	for _, t := range list {
		m.torrents.put(t.id(), t)
	}
}

// keep takes a listing, and forgets the torrents that are gone.
func (m *memory) keep(list []Torrent, now time.Time) {
	there := make(map[string]bool, 2*len(list))
	for _, t := range list {
		there[t.id()], there[t.Handle] = true, true
	}
	m.met(list...)
	m.torrents.keepOnly(there)
	m.shapes.keepOnly(there)
	m.walks.keepOnly(there)
	m.searches.keepOnly(nil)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.watches = slices.DeleteFunc(m.watches, func(w *watch) bool {
		return !there[w.t.Handle] || w.complete && w.t.Complete && now.Sub(w.at) >= watchedFor
	})
}

func (m *memory) shape(t Torrent) (shape, bool) {
	s, ok := m.shapes.get(t.Handle)
	return s, ok && s.bytes == t.Bytes && s.wantedBytes == t.WantedBytes
}

func (m *memory) keepShape(t Torrent, s shape) {
	s.bytes, s.wantedBytes = t.Bytes, t.WantedBytes
	m.shapes.put(t.Handle, s)
}

func shapeOf(v *view, sum *archivepb.ContentTotals) shape {
	s := shape{v2: v.Meta.V2Hex(), files: uint32(sum.FileCount), logical: sum.Logical, selected: sum.Selected, privacy: backend.Privacy(&v.Meta.Private)}
	s.listDigest, s.selection = v.listDigest, v.Selection()
	for _, f := range v.Files {
		if f.Kind == content.Regular && f.Selected {
			s.addWanted(f.Name, f.Logical)
		}
	}
	return s
}

// looked takes what a view has found.
func (m *memory) looked(v *view, revision string, now time.Time) {
	sum := v.Totals()
	m.keepShape(v.t, shapeOf(v, sum))
	complete := v.Incomplete() == nil
	if !complete { // an older walk would say otherwise when the watch has ended
		m.walks.put(v.t.Handle, nil)
	}
	if v.t.Activity == Running && !v.t.Complete {
		return // its files change all the time
	}
	w := &watch{t: v.t, at: now, root: v.Root, files: map[string]beneath.Stat{}, completed: sum.CompletedSelected, complete: complete,
		newest: v.own().newest}
	if len(v.Files) <= maxWatchedEach {
		w.revision = revision
	}
	for i := range min(len(v.Files), maxWatchedEach) {
		w.files[v.DiskPath(v.Files[i])] = v.Files[i].Stat
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.watches = slices.DeleteFunc(m.watches, func(old *watch) bool {
		if old.t.Handle == w.t.Handle && old.revision != w.revision {
			m.disturbances++
		}
		return old.t.Handle == w.t.Handle
	})
	m.watches = append(m.watches, w)
	for i, files := len(m.watches)-1, 0; i >= 0; i-- {
		if files += len(m.watches[i].files); files > maxWatched {
			m.watches = slices.Delete(m.watches, 0, i+1)
			break
		}
	}
}

func (m *memory) unwatch(handle string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.watches = slices.DeleteFunc(m.watches, func(w *watch) bool { return w.t.Handle == handle })
}

// undisturbed looks at the watched files of the torrents. It returns the watches that still hold, by handle, and ends the others.
func (m *memory) undisturbed(list []Torrent) (holding map[string]*watch, disturbances uint64) {
	listed := make(map[string]bool, len(list))
	for i := range list {
		listed[list[i].Handle] = true
	}
	m.mu.Lock()
	watches := slices.DeleteFunc(slices.Clone(m.watches), func(w *watch) bool { return !listed[w.t.Handle] })
	m.mu.Unlock()
	holding = map[string]*watch{}
	var ended []*watch
	for _, w := range watches {
		if w.disturbed() {
			ended = append(ended, w)
			m.walks.put(w.t.Handle, nil) // its directories need not show that
		} else {
			holding[w.t.Handle] = w
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(ended) > 0 {
		m.disturbances++
		m.watches = slices.DeleteFunc(m.watches, func(w *watch) bool { return slices.Contains(ended, w) })
	}
	return holding, m.disturbances
}

func (w *watch) disturbed() bool {
	for name, was := range w.files {
		if now, _ := w.root.Lstat(name); !now.Unchanged(was) {
			return true
		}
	}
	return false
}

// holdsFor reports whether the client still says what it said then.
func (w *watch) holdsFor(t Torrent) bool {
	return w != nil && w.t.Dir == t.Dir && w.t.Top == t.Top && w.t.WantedBytes == t.WantedBytes && w.t.LeftBytes == t.LeftBytes
}
