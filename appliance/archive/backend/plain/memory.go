package plain

import (
	"crypto/sha256"
	"maps"
	"sync"
	"time"

	"signalbox/appliance/archive/backend/hashcache"
)

// readAgainAfter is the age from which a preview has unreadable files tried again. A file that was mended has another key
// and is read at once; this is for a disk that came back.
const readAgainAfter = 10 * time.Minute

// memory is what the backend keeps of one resource, so that listings and previews, which read nothing, can tell of it. After a
// restart the first reading finds it again.
type memory struct {
	mu sync.Mutex
	// summary is that of the last listing. forgetSummary replaces it, so a listing that began before sees that it is out of date.
	summary *summary

	unreadable map[hashcache.Key]error // files of a folder; replaced, never changed
	triedAt    time.Time
	failure    error             // what ended the last reading
	failedAs   [sha256.Size]byte // the stamp of the files then

	unrest
}

func (b *Backend) memory(id string) *memory {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.memories[id] == nil {
		b.memories[id] = &memory{summary: &summary{}, unrest: unrest{aside: map[string]lastWrite{}}}
	}
	return b.memories[id]
}

// forgetSummary is for a folder with a file that has other bytes in the same state.
func (m *memory) forgetSummary() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.summary = &summary{}
}

// noteReading keeps the files that a reading could not read, and the failure that ended it, if one did.
func (m *memory) noteReading(s *snapshot, failure error, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failure = failure; failure != nil {
		m.failedAs = s.stamp()
	}
	if len(s.Unreadable) == 0 {
		return
	}
	files := maps.Clone(s.Unreadable)
	for _, f := range s.Others {
		if err := m.unreadable[f.Key()]; err != nil {
			files[f.Key()] = err
		}
	}
	m.unreadable, m.triedAt = files, now
}

// failed is what ended the last reading, if the files are still as they were.
func (m *memory) failed(s *snapshot) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.failure != nil && m.failedAs == s.stamp() {
		return m.failure
	}
	return nil
}

func (m *memory) retryUnreadable(now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if now.Sub(m.triedAt) >= readAgainAfter {
		m.unreadable = nil
	}
}
