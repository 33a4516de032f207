package trend

import (
	"cmp"
	"slices"
	"time"

	"signalbox/store"
)

// QueueHistory has the last minutes of a project's queues, the oldest first.
type QueueHistory []map[string]counts

// ReadQueueHistory reads whole minutes, of which this one is the last.
func ReadQueueHistory(tx store.Reader, projectNo int64, last time.Duration) (QueueHistory, error) {
	_, buckets, err := load(tx, projectNo, ByQueue, Range{Last: last, Step: time.Minute})
	history := make(QueueHistory, len(buckets))
	for i := range history {
		history[i] = map[string]counts{}
	}
	return history, cmp.Or(err, eachCount(buckets, func(i int, key []byte, n *counts) { history[i][string(key)] = *n }))
}

// QueuePeriod is some minutes of one queue.
type QueuePeriod struct {
	Least, Greatest int64 // of the minutes' greatest depths, or Unknown
	Ended           int64 // its attempts, and those whose queue is not known
}

// Periods divides the history of a queue. Their length must divide that of the history.
func (h QueueHistory) Periods(engine, queue string, length time.Duration) (periods []QueuePeriod) {
	key := queueKey(engine, queue)
	for minutes := range slices.Chunk(h, int(length/time.Minute)) {
		p := QueuePeriod{Least: Unknown, Greatest: Unknown}
		for _, minute := range minutes {
			own, unnamed := minute[key], minute[otherName]
			p.Ended += own.attempts() + unnamed.attempts()
			depth := own.depth - 1
			p.Greatest = max(p.Greatest, depth)
			if depth != Unknown && (p.Least == Unknown || depth < p.Least) {
				p.Least = depth
			}
		}
		periods = append(periods, p)
	}
	return periods
}
