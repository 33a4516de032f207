package plain

import (
	"context"
	"crypto/sha256"
	"maps"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/archive/backend/content"
	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/verify"
)

const (
	// restTime is how long a file that was set aside must stay unchanged before it is part of its folder again.
	restTime = time.Minute
	// maxStrikes is how often in a row writes may overtake the hashing of a folder. Once or twice are edits.
	maxStrikes = 3
)

var keepsChanging = leftAsBusy("it keeps changing, and is copied after a minute without changes")

// unrest sets aside the files that change faster than they can be hashed or sent, so that one log does not keep its whole folder
// from having an identity.
type unrest struct {
	// hashed and struck are the states, as snapshot.written names them, of the last pass and of the last strike.
	hashed, struck [sha256.Size]byte
	hashedAt       time.Time // zero: no pass has ended since the last look
	strikes        int
	aside          map[string]lastWrite // by path
}

type lastWrite struct {
	key    hashcache.Key // without ctime
	at     time.Time
	mapped bool // its writes do not move its mtime
}

// writeKey leaves out the ctime, which also moves when a file is linked or its mode changes.
func writeKey(st beneath.Stat) hashcache.Key {
	st.CtimeNS = 0
	return hashcache.KeyOf(st)
}

// passEnded notes that all unhashed files of a snapshot were read.
func (m *memory) passEnded(s *snapshot, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.hashed, m.hashedAt = s.written(), now
}

// strike is given each look at a folder, with its unhashed files, and reports whether those are set aside from now on.
func (m *memory) strike(s *snapshot, missing []int, now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(missing) == 0 || !m.hashedAt.IsZero() && now.Sub(m.hashedAt) > restTime {
		m.strikes, m.hashedAt = 0, time.Time{}
	}
	if m.hashedAt.IsZero() {
		return false
	}
	written := s.written()
	if written == m.hashed || written == m.struck { // a link was made, or one edit has overtaken several readers
		return false
	}
	m.struck, m.hashedAt = written, time.Time{}
	if m.strikes++; m.strikes < maxStrikes {
		return false
	}
	m.strikes = 0
	maps.DeleteFunc(m.aside, func(path string, w lastWrite) bool { return !w.mapped && findPath(s.Others, path) == nil })
	for _, i := range missing {
		m.aside[s.Files[i].Path] = lastWrite{key: writeKey(s.Files[i].Stat), at: now}
	}
	return true
}

// isAside reports whether a file that a walk has met is still set aside.
func (w walker) isAside(ctx context.Context, f *content.File) (bool, error) {
	m := w.memory
	m.mu.Lock()
	defer m.mu.Unlock()
	last, aside := m.aside[f.Path]
	switch key := writeKey(f.Stat); {
	case !aside:
		return false, nil
	case last.mapped && w.Root.InUse(w.DiskPath(f)):
		return true, nil
	case last.mapped: // another state of the file displaces its digest, which is out of date
		if err := w.cache.Put(ctx, []hashcache.Entry{{Key: key}}); err != nil {
			return true, err
		}
	case key != last.key:
		at := time.Unix(0, f.Stat.CtimeNS)
		if at.After(w.now) || at.Before(last.at) { // the clock of a file server may be wrong
			at = w.now
		}
		last = lastWrite{key: key, at: at}
	}
	if m.aside[f.Path] = last; w.now.Sub(last.at) < restTime {
		return true, nil
	}
	delete(m.aside, f.Path)
	return false, nil
}

// setAside moves files, given by their ascending places, to the entries that are not carried.
func (s *snapshot) setAside(places []int, why content.Extras) {
	for _, i := range places {
		f := s.Files[i]
		left := &content.File{Path: f.Path, Kind: content.Uncarried, Logical: f.Logical, There: true, Stat: f.Stat}
		left.SetExtra(why)
		s.Files[i], s.Others = nil, append(s.Others, left)
	}
	s.Files, s.Others = slices.DeleteFunc(s.Files, func(f *content.File) bool { return f == nil }), byPath(s.Others)
	s.groupLinks()
}

// SetAsideMapped implements backend.Folders.
func (b *Backend) SetAsideMapped(id, path string) {
	m := b.memory(id)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.aside[path], m.summary = lastWrite{mapped: true}, &summary{}
}

// TakeBack implements backend.Folders.
func (b *Backend) TakeBack(id string) {
	b.memory(id).takeBack(func(hashcache.Key) bool { return true })
}

// takeBackProven ends the wait of the files that a job has just written and verified. On a slow disk they arrive between
// listings, like those of any other writer.
func (m *memory) takeBackProven(r *verify.Result) {
	proven := sync.OnceValue(func() map[hashcache.Key]bool {
		keys := map[hashcache.Key]bool{}
		for _, f := range r.Files {
			keys[writeKey(f.Stat)] = true
		}
		return keys
	})
	m.takeBack(func(k hashcache.Key) bool { return proven()[k] })
}

func (m *memory) takeBack(chosen func(hashcache.Key) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.strikes = 0
	maps.DeleteFunc(m.aside, func(_ string, w lastWrite) bool { return !w.mapped && chosen(w.key) })
}
