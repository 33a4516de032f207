package api

import (
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
)

// The list has a row for each second, ten in a stretch. The filter passes the pinned row and those named.
func TestCountingNewerRowsHasABound(t *testing.T) {
	t.Parallel()
	const newest, stretch = 100_000, 10
	place := func(row *int) agent.Cursor {
		return agent.Cursor{At: time.Unix(int64(*row), 0), ID: uuid.UUID{1, byte(*row), byte(*row >> 8), byte(*row >> 16)}}
	}
	for _, c := range []struct {
		what   string
		pinned int
		passes map[int]bool
		newer  int
		more   bool
	}{
		{"near the top, and the last of its kind", newest - 25, map[int]bool{newest: true, newest - 12: true, newest - 25: true}, 2, false},
		{"it has left the list", newest - 25, map[int]bool{newest: true}, 1, false},
		{"far down", 5, map[int]bool{newest - 30: true, 500: true, 5: true}, 1, true},
		{"far down, and nothing near the top", 5, map[int]bool{5: true}, 0, true},
	} {
		reads := 0
		l := lister[int, int]{place: place, search: func(p agent.Page) (agent.Stretch[int], error) {
			row, rows := newest+1, []int{}
			if reads++; !p.After.IsZero() {
				row = int(p.After.At.Unix())
			}
			for edge := row - stretch; row > edge && len(rows) < p.Limit; {
				if row--; c.passes[row] {
					rows = append(rows, row)
				}
			}
			return agent.StretchTo(place(&row), rows, p), nil
		}}
		newer, more, err := l.countAbove(place(&c.pinned), &reach{stretches: newerStretches})
		if err != nil || newer != c.newer || more != c.more || reads > newerStretches+2 {
			t.Errorf("%s: %d newer, more: %t, after %d reads (%v)", c.what, newer, more, reads, err)
		}
	}
}
