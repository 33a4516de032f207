package transport

import "sync"

// Quota bounds what all peers hold together, and what each does, so that one cannot lock the others out. Safe for concurrent use.
type Quota struct {
	all, each int64

	mu    sync.Mutex
	total int64
	held  map[any]int64 // by peer
}

// NewQuota returns one of which nothing is taken.
func NewQuota(all, each int64) *Quota { return &Quota{all: all, each: each, held: map[any]int64{}} }

// Take takes n for the peer, unless that is too much; any amount fits beside none. done gives it back and is to be called once.
func (q *Quota) Take(peer any, n int64) (done func(), ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if held := q.held[peer]; held > 0 && held+n > q.each || q.total > 0 && q.total+n > q.all {
		return nil, false
	}
	q.total += n
	q.held[peer] += n
	return func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		q.total -= n
		if q.held[peer] -= n; q.held[peer] == 0 {
			delete(q.held, peer)
		}
	}, true
}
