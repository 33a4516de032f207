package agentconn

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestWaitingSendersAreHardlyDelayed(t *testing.T) {
	for name, c := range map[string]struct {
		window int
		pause  time.Duration // from the acknowledgements to the next window
		most   int           // delayed rounds in an hour
	}{
		"one at a time":         {1, 5 * time.Millisecond, 12},
		"one at a time, slowly": {1, 500 * time.Millisecond, 120},
		"a window":              {20, 20 * time.Millisecond, 12},
		"a window, far away":    {20, 200 * time.Millisecond, 12},
		"a window, slowly":      {20, 500 * time.Millisecond, 120 + trustedWait},
	} {
		p, delayed := ackPolicy{delay: time.Second}, 0
		for now := time.Duration(0); now < time.Hour; now += c.pause {
			for range c.window {
				p.received(now)
			}
			if p.allows(now) {
				now += p.delay
				delayed++
			}
			for range c.window {
				p.answered(now)
			}
		}
		if delayed > c.most {
			t.Errorf("%s: %d rounds were delayed, want at most %d", name, delayed, c.most)
		}
	}
}

func TestSendersThatDoNotWaitShareCommits(t *testing.T) {
	for connections, least := range map[int]int{1: 14, 4: 14, 8: 14, 20: 12, 50: 10} {
		random := rand.New(rand.NewPCG(1, 2))
		fleet := make([]ackPolicy, connections)
		var due time.Duration // 0: nothing waits
		events, commits := 0, 0
		commit := func(at time.Duration) {
			due = 0
			commits++
			for i := range fleet {
				for fleet[i].unacked > 0 {
					fleet[i].answered(at)
				}
			}
		}
		for now := time.Duration(0); now < time.Hour; now += time.Duration(random.ExpFloat64() * float64(time.Second) / 15) {
			if due > 0 && due < now {
				commit(due)
			}
			p := &fleet[random.IntN(connections)]
			p.delay = time.Second
			p.received(now)
			events++
			if !p.allows(now) {
				commit(now)
			} else if due == 0 {
				due = now + p.delay
			}
		}
		t.Logf("%d connections: %d events in %d commits", connections, events, commits)
		if events < least*commits {
			t.Errorf("%d connections: want at least %d events a commit", connections, least)
		}
	}
}

func TestNothingIsDeferredEarlyOrWithoutADelay(t *testing.T) {
	for delay, age := range map[time.Duration]time.Duration{0: time.Hour, time.Second: 9 * time.Second} {
		p := ackPolicy{delay: delay}
		p.received(0)
		p.received(age)
		if p.allows(age) {
			t.Errorf("deferred at the age of %v with a delay of %v", age, delay)
		}
	}
}
