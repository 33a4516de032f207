package agentconn

import "time"

// These count in commit delays.
const (
	// warmUp is the age from which a connection's frames are deferred. An agent exits without waiting for acknowledgements, so a
	// short-lived process would leave its buffer behind for another to send again.
	warmUp = 10
	// trustedWait is how much waiting one piece of evidence justifies. A sender with little to say seldom renews it.
	trustedWait = 32
)

// probeSpacing bounds what a sender without such evidence waits: a thirtieth of its time. Time counts and not rounds, because other
// writes cut a probe short before it can show anything.
const probeSpacing = 30

// stallPauses is for how many commit delays a sender is acknowledged at once, by its count of stalls. The first is often chance.
var stallPauses = [...]time.Duration{0, 0, 2, 16, 128, 600}

// ackPolicy decides whether a connection's events may wait for a shared commit. The protocol does not say whether a sender waits for
// its acknowledgements, so this goes by what it does. A round lasts from an event batch until none is unacknowledged.
//
// A batch that arrives during a round shows that the sender does not wait for each. It may still wait for a whole window. Such a
// sender stalls: it sends a burst, is silent until the acknowledgements, and sends again right after them. A burst that is
// smaller than an earlier round has not filled a window, so that silence is chance.
//
// Times are ages of the connection. Not safe for concurrent use.
type ackPolicy struct {
	delay time.Duration

	unacked            int
	batches, window    int           // of the latest round, and of the largest
	first, last, acked time.Duration // of the latest round: its first and last batch, and its end
	delayed            bool          // the latest round was deferred
	overlapped         bool          // some round has had several batches
	trust              time.Duration // waiting that needs no new evidence
	stalls             int
	pausedUntil        time.Duration
	nextProbe          time.Duration
}

func (p *ackPolicy) isWarm(now time.Duration) bool { return p.delay > 0 && now >= warmUp*p.delay }

// received notes an event batch.
func (p *ackPolicy) received(now time.Duration) {
	switch {
	case p.unacked == 0:
		p.judgeRound(now)
		p.first, p.delayed, p.batches = now, false, 0
	case !p.overlapped || now-p.first >= p.delay/25: // a mere burst counts once, since a window looks the same
		p.overlapped, p.trust = true, trustedWait*p.delay
	}
	p.unacked++
	p.batches++
	p.window = max(p.window, p.unacked)
	p.last = now
}

// answered notes that an event batch has its outcome.
func (p *ackPolicy) answered(now time.Duration) {
	p.unacked--
	p.acked = now
}

// judgeRound looks back on the latest round when the next one begins.
func (p *ackPolicy) judgeRound(now time.Duration) {
	if !p.delayed {
		return
	}
	waited := p.acked - p.first
	p.trust -= waited
	p.nextProbe = p.first + probeSpacing*min(waited, p.delay)
	brief := (p.acked - p.last) / 4
	if p.batches < p.window || p.last-p.first >= brief || now-p.acked >= brief {
		p.stalls = max(p.stalls-1, 0)
		return
	}
	p.stalls = min(p.stalls+1, len(stallPauses)-1)
	p.pausedUntil = now + stallPauses[p.stalls]*p.delay
}

// allows reports whether the batches of this round may be deferred, and counts the round as delayed if so.
func (p *ackPolicy) allows(now time.Duration) bool {
	if !p.delayed && p.isWarm(now) && now >= p.pausedUntil {
		p.delayed = p.trust > 0 || now >= p.nextProbe
	}
	return p.delayed
}
