package roommcp_test

import "testing"

func TestTheLastBeatOfAHostIsItsLastRequest(t *testing.T) {
	inBothVersions(t, func(t *testing.T, r *rig) {
		h := r.host("fox", false)
		for range 2 {
			h.gets()
			requested := r.clk.Now()
			r.tick(5)
			if c := r.only(r.fox); !c.LastBeat.Equal(requested) || c.Beats != 0 {
				t.Errorf("%d beats, the last at %v; the last request came at %v", c.Beats, c.LastBeat, requested)
			}
		}
	})
}
