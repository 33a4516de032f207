package timeline

import (
	"context"
	"time"
)

// freshFor is how long after its writing a bridged message starts a run without a check of its channel.
const freshFor = 3 * time.Second

// gate keeps, for one poll, which bridged rooms were checked. A link can stall without failing, so a bridge that reports no error
// may still be missing a stop.
type gate struct {
	caughtUp map[int64]bool // by room
	behind   []int64
}

// admits reports whether the run may start without a further check.
func (g *gate) admits(r Run, now time.Time) bool {
	return !r.bridged || g.caughtUp[r.roomNo] || now.Sub(r.askedAt).Abs() <= freshFor
}

func (t *Timeline) checkChannel(ctx context.Context, g *gate, r Run) error {
	caughtUp, err := t.caughtUp(ctx, r.agentNo, r.roomNo)
	if caughtUp {
		g.caughtUp[r.roomNo] = true
	} else {
		g.behind = append(g.behind, r.roomNo)
	}
	return err
}
