package live

import "time"

const (
	leastPause     = 500 * time.Millisecond // between two updates of a page
	bytesPerSecond = 64_000                 // of a stream

	// All streams together render for one part in processorShare of the time. That is 2.5 % of one processor, which leaves room
	// for collecting their garbage within the 5 % that open consoles may cost ingest.
	processorShare = 40
	// A stream saves up its share for this long, so that on a quiet server a few changes in a row show at once.
	saving = 20 * time.Second
)

// pace says when a stream may render again. Each stream has an equal part of the budget, so a costly page slows only itself.
type pace struct {
	paid time.Time // when its share will have covered what it has used
}

// pause is the rest after an update that took so long to make and had so many bytes, while so many streams are open.
func (p *pace) pause(now time.Time, took time.Duration, bytes, streams int) time.Duration {
	if oldest := now.Add(-saving); p.paid.Before(oldest) {
		p.paid = oldest
	}
	p.paid = p.paid.Add(took * processorShare * time.Duration(streams))
	return max(leastPause, p.paid.Sub(now), time.Duration(bytes)*time.Second/bytesPerSecond)
}
