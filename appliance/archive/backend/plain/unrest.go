package plain

import (
	"crypto/sha256"
	"maps"
	"slices"
	"sync"
	"time"

	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/beneath"
	"signalbox/appliance/archive/files/verify"
)

const (
	// restTime is how long a file that was set aside must stay unchanged before it is part of its folder again.
	restTime = time.Minute
	// maxStrikes is how often in a row hashing may be overtaken by writes. Once is an edit.
	maxStrikes = 2
	maxStates  = 8
	maxWatched = 1000
)

var keepsChanging = leftAsBusy("it keeps changing, and is copied after a minute without changes")

// unrest sets aside the files that change faster than they can be hashed or sent, so that one log does not keep its whole folder
// from having an identity.
type unrest struct {
	mu sync.Mutex
	of map[string]*folderUnrest // by resource
	// outdated has the hashcache.Keys of files that were mapped, until they are hashed again.
	outdated sync.Map
}

type folderUnrest struct {
	// states are the latest that were read or got a strike, as snapshot.written names them. Several readers may be overtaken by one edit.
	states   [][sha256.Size]byte
	hashedAt time.Time // zero: no pass has ended since the last look
	strikes  int
	written  map[string]hashcache.Key // by path, the files that the last strike found unhashed
	aside    map[string]lastWrite     // by path
}

type lastWrite struct {
	size, mtime int64
	at, seenAt  time.Time
	mapped      bool // its writes do not move its mtime
}

func (u *unrest) folder(id string) *folderUnrest {
	if u.of == nil {
		u.of = map[string]*folderUnrest{}
	}
	if u.of[id] == nil {
		u.of[id] = &folderUnrest{aside: map[string]lastWrite{}}
	}
	return u.of[id]
}

// passEnded notes that all unhashed files of a snapshot were read.
func (u *unrest) passEnded(s *snapshot, now time.Time) {
	written := s.written()
	u.mu.Lock()
	defer u.mu.Unlock()
	f := u.folder(s.res.id)
	f.hashedAt = now
	f.addState(written)
}

// addState reports whether the state is new.
func (f *folderUnrest) addState(state [sha256.Size]byte) bool {
	if slices.Contains(f.states, state) {
		return false
	}
	if len(f.states) == maxStates {
		f.states = f.states[1:]
	}
	f.states = append(f.states, state)
	return true
}

// settle is given each look at a folder, with its unhashed files. If writes have overtaken the last passes, it takes the files
// that did so out of the snapshot and reports true.
func (u *unrest) settle(s *snapshot, missing []int, now time.Time) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	f := u.of[s.res.id]
	switch {
	case f == nil:
		return false
	case len(missing) == 0 && len(f.aside) == 0:
		delete(u.of, s.res.id)
		return false
	case len(missing) == 0 || f.hashedAt.IsZero():
		return false
	}
	if !f.addState(s.written()) {
		return false
	}
	if now.Sub(f.hashedAt) > restTime {
		f.strikes = 0
	}
	f.hashedAt = time.Time{}
	f.strikes++
	before := f.written
	f.written = map[string]hashcache.Key{}
	for _, i := range missing[:min(len(missing), maxWatched)] {
		f.written[s.files[i].path] = writeKey(s.files[i].stat)
	}
	if f.strikes < 2*maxStrikes { // after that, new files keep arriving, and they wait too
		missing = slices.DeleteFunc(slices.Clone(missing), func(i int) bool {
			was, struck := before[s.files[i].path]
			return !struck || was == writeKey(s.files[i].stat)
		})
	}
	if f.strikes < maxStrikes || len(missing) == 0 {
		return false
	}
	f.strikes = 0
	for _, i := range missing {
		f.aside[s.files[i].path] = lastWrite{size: s.files[i].stat.Size, mtime: s.files[i].stat.MtimeNS, at: now, seenAt: now}
	}
	s.setAside(missing, keepsChanging)
	return true
}

// writeKey leaves out the ctime, which also moves when a file is linked or its mode changes.
func writeKey(st beneath.Stat) hashcache.Key {
	key := hashcache.KeyOf(st)
	key.CtimeNS = 0
	return key
}

// setAside moves files, given by their ascending places, to the entries that are not carried.
func (s *snapshot) setAside(places []int, why extras) {
	kept := s.files[:0]
	for i, f := range s.files {
		if len(places) == 0 || places[0] != i {
			kept = append(kept, f)
			continue
		}
		places = places[1:]
		s.others = append(s.others, f.uncarried(why))
	}
	s.files, s.others = kept, byPath(s.others)
	s.groupLinks()
}

// SetAsideMapped implements backend.Folders.
func (b *Backend) SetAsideMapped(id, path string) {
	b.unrest.mu.Lock()
	b.unrest.folder(id).aside[path] = lastWrite{at: b.o.Clock.Now(), mapped: true}
	b.unrest.mu.Unlock()
	b.forgetDigests(id)
}

// TakeBack implements backend.Folders.
func (b *Backend) TakeBack(id string) {
	b.unrest.release(id, b.unrest.paths(id))
}

// takeBackProven ends the wait of the files that a job has just written and verified. On a slow disk they arrive between
// listings, like those of any other writer.
func (b *Backend) takeBackProven(id string, root *beneath.Root, dir string, r *verify.Result) {
	if r == nil {
		return
	}
	b.unrest.release(id, nil) // first, so that no listing sets further files aside meanwhile
	aside := map[hashcache.Key][]string{}
	for _, path := range b.unrest.paths(id) {
		st, err := root.Lstat(join(dir, path))
		if err == nil {
			key := hashcache.KeyOf(st)
			aside[key] = append(aside[key], path)
		}
	}
	var proven []string
	for i := range r.Files {
		proven = append(proven, aside[hashcache.KeyOf(r.Files[i].Stat)]...)
	}
	b.unrest.release(id, proven)
}

// paths lists the files of a folder that are set aside.
func (u *unrest) paths(id string) []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Collect(maps.Keys(u.folder(id).aside))
}

// release makes files part of their folder again, and forgets its strikes.
func (u *unrest) release(id string, paths []string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	f := u.folder(id)
	f.strikes = 0
	f.written = nil
	for _, path := range paths {
		if !f.aside[path].mapped {
			delete(f.aside, path)
		}
	}
}

// asideIn returns what a walk asks about each file: whether it is still set aside. nil: none is.
func (u *unrest) asideIn(s *snapshot, now time.Time) func(path string, st beneath.Stat) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	f := u.of[s.res.id]
	if f == nil || len(f.aside) == 0 {
		return nil
	}
	return func(path string, st beneath.Stat) bool {
		u.mu.Lock()
		defer u.mu.Unlock()
		last, aside := f.aside[path]
		if !aside {
			return false
		}
		if last.mapped && !s.root.InUse(join(s.res.dir, path)) {
			u.outdated.Store(hashcache.KeyOf(st), true)
			delete(f.aside, path)
			return false
		}
		if last.mapped {
			last.at = now
		} else if last.size != st.Size || last.mtime != st.MtimeNS {
			last.size, last.mtime, last.at = st.Size, st.MtimeNS, now
			// The clock of a file server may be wrong, but the write came after the last look.
			if written := time.Unix(0, st.CtimeNS); written.Before(now) && written.After(last.seenAt) {
				last.at = written
			}
		}
		last.seenAt = now
		f.aside[path] = last
		if now.Sub(last.at) < restTime {
			return true
		}
		delete(f.aside, path)
		return false
	}
}

// keepOnly forgets the folders that are gone, and the files that no walk has met for a day.
func (u *unrest) keepOnly(ix *index, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.DeleteFunc(u.of, func(id string, _ *folderUnrest) bool { return ix.resources[id] == nil })
	for _, f := range u.of {
		maps.DeleteFunc(f.aside, func(_ string, last lastWrite) bool { return now.Sub(last.at) > 24*time.Hour })
	}
}
