package plain

import (
	"context"
	"crypto/sha256"
	"maps"
	"sync"
	"time"

	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/backend/disk"
)

// What the backend finds out so that messages can name a file.

const letItRest = "stop what writes to it, or wait until it is finished"

func keepsChanging(f *diskFile) error {
	return backend.Fail("UNSAFE_STATE", "the file %s keeps changing and has %d bytes now; %s", shown(f.path), f.stat.Size, letItRest).
		With("path", shown(f.path))
}

// digest implements backend.Tree.Digest.
func (s *snapshot) digest(i int) ([sha256.Size]byte, bool) {
	return s.files[i].digest, s.files[i].digest != [sha256.Size]byte{}
}

// touchedLast is the file with the latest ctime, which no program can set back; an empty one if none is there.
func (s *snapshot) touchedLast() *diskFile {
	last := &diskFile{}
	for i := range s.files {
		if f := &s.files[i]; f.there && f.stat.CtimeNS > last.stat.CtimeNS {
			last = f
		}
	}
	return last
}

// beside counts the files in a torrent's directory that are not the torrent's, and names the first ones.
func (s *snapshot) beside(ctx context.Context) (names []string, count uint32) {
	if !s.anythingThere() || s.files[0].path == s.res.name {
		return nil, 0
	}
	own := make(map[string]bool, len(s.files))
	for i := range s.files {
		own[s.files[i].path] = true
	}
	return disk.Beside(ctx, s.root, s.res.dir, s.res.name, own)
}

// restless finds content that changes faster than it can be hashed: whoever waits for its tree would wait in vain.
type restless struct {
	mu   sync.Mutex
	last map[string]sighting // by resource
}

type sighting struct {
	written [sha256.Size]byte
	at      time.Time
	changes int // in a row
}

const (
	restlessChanges = 3
	restlessMemory  = time.Minute // longer than a preview pauses between two looks
)

// look notes the state of unhashed content, and reports whether something was written between each of the last looks.
func (r *restless) look(id string, written [sha256.Size]byte, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.last, func(_ string, s sighting) bool { return now.Sub(s.at) > restlessMemory })
	next := sighting{written: written, at: now}
	if was, ok := r.last[id]; ok && was.written != written {
		next.changes = was.changes + 1
	}
	if next.changes == restlessChanges {
		delete(r.last, id) // the next one to ask may have stopped the writer
		return true
	}
	if r.last == nil {
		r.last = map[string]sighting{}
	}
	r.last[id] = next
	return false
}

func (r *restless) forget(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.last, id)
}
