package daemon

import (
	"crypto/sha256"
	"sync"
	"time"

	"signalbox/appliance/archive/backend/hashcache"
)

const (
	// maxRecent digests take about 25 MiB.
	maxRecent = 250_000
	recentFor = 2 * time.Minute
)

// recentDigests keeps what the hash cache has answered lately, because one job looks at all files of its folder several times.
type recentDigests struct {
	mu      sync.Mutex
	digests map[hashcache.Key][sha256.Size]byte
	writes  uint64 // of the hash cache, so that an answer which a write has overtaken is not kept
}

// get fills in the values that it has, and returns the number of writes so far.
func (r *recentDigests) get(keys []hashcache.Key, values []hashcache.Value, known []bool) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, k := range keys {
		values[i].SHA256, known[i] = r.digests[k]
		values[i].Digested = known[i]
	}
	return r.writes
}

// keep leaves out the files of torrents, whose proofs are large.
func (r *recentDigests) keep(writes uint64, keys []hashcache.Key, values []hashcache.Value) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if writes != r.writes || len(r.digests) >= maxRecent || len(keys) < hashcache.MaxBatch && r.digests == nil {
		return
	}
	if r.digests == nil {
		r.digests = map[hashcache.Key][sha256.Size]byte{}
		time.AfterFunc(recentFor, r.clear)
	}
	for i, v := range values {
		if v.Digested && len(v.Proofs) == 0 {
			r.digests[keys[i]] = v.SHA256
		}
	}
}

// forget must follow each write of the hash cache.
func (r *recentDigests) forget(entries []hashcache.Entry) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.writes++
	for _, e := range entries {
		delete(r.digests, e.Key)
	}
}

func (r *recentDigests) clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.digests = nil
}
