package task

import (
	"maps"

	"github.com/google/uuid"
)

const (
	// rebuildsPerRound is the sustained rate. Late changes to more segments than that leave some stale, and searches scan those.
	rebuildsPerRound = 4
	// rebuildBurst lets a month of history be rebuilt at once, after a bulk delete or a migration.
	rebuildBurst = 4096
	// maxRebuildWait is in rounds.
	maxRebuildWait = 16
)

// rebuildLimiter bounds the work on stale segments. New segments are not limited.
type rebuildLimiter struct {
	round  int
	debt   int
	recent map[uuid.UUID]rebuild // by the segment's last id
}

type rebuild struct{ round, wait int }

// allow counts a rebuild if it permits one. A segment that is stale again whenever it is due waits twice as long each time:
// its index does not last long enough to be of use.
func (l *rebuildLimiter) allow(lastID uuid.UUID) bool {
	last, known := l.recent[lastID]
	if known && last.round == l.round { // the rest of a segment that has grown into two
		return true
	}
	if l.debt >= rebuildBurst || l.round < last.round+last.wait {
		return false
	}
	if l.recent == nil {
		l.recent = map[uuid.UUID]rebuild{}
	}
	l.recent[lastID] = rebuild{l.round, min(max(1, 2*last.wait), maxRebuildWait)}
	l.debt++
	return true
}

func (l *rebuildLimiter) endRound() {
	l.round++
	l.debt = max(0, l.debt-rebuildsPerRound)
	maps.DeleteFunc(l.recent, func(_ uuid.UUID, last rebuild) bool { return l.round > last.round+last.wait })
}
