package plain

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"sync"
	"syscall"
	"time"

	"signalbox/appliance/archive/backend/hashcache"
	"signalbox/appliance/archive/files/folder"
)

// readAgainAfter is the age from which a preview has unreadable files tried again. A file that was mended has another key
// and is read at once; this is for a disk that came back.
const readAgainAfter = 10 * time.Minute

// failures remembers what reading could not do, so that listings and previews, which read nothing, can tell of it. After a
// restart the first reading finds it again.
type failures struct {
	mu sync.Mutex
	of map[string]failure // by resource
}

type failure struct {
	files map[hashcache.Key]error // of a plain tree; replaced, never changed
	at    time.Time               // when they were last tried

	whole error // what ended the last reading
	stamp [sha256.Size]byte
}

func (m *failures) get(id string) failure {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.of[id]
}

func (m *failures) change(id string, do func(*failure)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f := m.of[id]
	if do(&f); len(f.files) == 0 && f.whole == nil {
		delete(m.of, id)
	} else {
		m.of[id] = f
	}
}

// record keeps the outcome of a reading.
func (m *failures) record(s *snapshot, whole error, now time.Time) {
	m.change(s.res.id, func(f *failure) {
		if f.whole = whole; whole != nil {
			f.stamp = s.stamp()
		}
		if len(s.unreadable) == 0 {
			return
		}
		files := maps.Clone(s.unreadable)
		for i := range s.others {
			if key := hashcache.KeyOf(s.others[i].stat); f.files[key] != nil {
				files[key] = f.files[key]
			}
		}
		f.files, f.at = files, now
	})
}

// ended is what ended the last reading of the resource, if its files are still as they were.
func (m *failures) ended(s *snapshot) error {
	if f := m.get(s.res.id); f.whole != nil && f.stamp == s.stamp() {
		return f.whole
	}
	return nil
}

func (m *failures) expire(id string, now time.Time) {
	m.change(id, func(f *failure) {
		if now.Sub(f.at) >= readAgainAfter {
			f.files = nil
		}
	})
}

// keepOnly forgets the resources that are gone.
func (m *failures) keepOnly(ix *index) {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.of, func(id string, _ failure) bool { return ix.resources[id] == nil })
}

// whyUnreadable is the note of an entry that the file system does not give.
func whyUnreadable(f *diskFile, err error) string {
	why := folder.NoteUnreadable
	if f.stat.Mode.IsDir() {
		why = folder.NoteUnreadableDirectory
	}
	var errno syscall.Errno
	if errors.As(err, &errno) {
		why += ": " + errno.Error()
	}
	if errno == syscall.EACCES && f.there {
		why += fmt.Sprintf(" (mode %04o, owner %d:%d)", f.stat.Mode.Perm(), f.stat.UID, f.stat.GID)
	}
	return why
}
