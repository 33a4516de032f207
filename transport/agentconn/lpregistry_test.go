package agentconn

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
	"signalbox/transport/agentwire"
)

var start = time.Date(2026, 1, 2, 3, 4, 6, 0, time.UTC)

type bounds struct{ agentwire.Accepted }

func (b *bounds) accepted() agentwire.Accepted { return b.Accepted }

type lpFixture struct {
	*lpRegistry[*bounds]
	t     *testing.T
	clock *clock.Fake
	agent uuid.UUID
	made  int
}

func newLPFixture(t *testing.T) *lpFixture {
	c := clock.NewFake(start)
	limits := LPLimits{PerAgent: 16, Total: 40, Idle: 300 * time.Second}
	return &lpFixture{lpRegistry: newLPRegistry[*bounds](limits, c), t: t, clock: c, agent: uuid.New()}
}

func (f *lpFixture) get(agent uuid.UUID, nonce string, probe bool) (*lpSession[*bounds], error) {
	return f.acquire(agent, nonce, probe, func(before agentwire.Accepted) *bounds { f.made++; return &bounds{before} })
}

func (f *lpFixture) want(nonce string, probe bool, want error) *lpSession[*bounds] {
	f.t.Helper()
	s, err := f.get(f.agent, nonce, probe)
	if !errors.Is(err, want) {
		f.t.Fatalf("acquire %q probe=%v: %v, want %v", nonce, probe, err, want)
	}
	return s
}

func TestLPSessionIsKeptAndLeased(t *testing.T) {
	f := newLPFixture(t)
	a := f.want("n1", true, nil)
	b := f.want("n1", false, nil)
	if a != b || f.made != 1 {
		t.Fatal("the second request of a nonce must get the first one's session")
	}
	f.clock.Advance(time.Hour) // leased: not expired
	if c := f.want("n1", false, nil); c != a {
		t.Fatal("a leased session expired")
	}
	for range 3 {
		f.release(a)
	}
	f.clock.Advance(299 * time.Second)
	if c := f.want("n1", false, nil); c != a {
		t.Fatal("session expired before its idle time")
	}
	f.release(a)
	f.clock.Advance(300 * time.Second)
	if c := f.want("n1", false, nil); c == a || f.made != 2 {
		t.Fatal("session outlived its idle time")
	}
	if a.Err() == nil {
		t.Fatal("an expired session still counts as valid")
	}
}

// Every row of the request table of agents F.7.
func TestLPMarkerRules(t *testing.T) {
	f := newLPFixture(t)
	hung := f.want("bad", false, nil) // a poll that hangs on
	other := f.want("other", false, nil)
	f.release(other)
	f.invalidate(f.agent, hung)
	if hung.Err() == nil {
		t.Fatal("the hanging poll must notice")
	}
	f.want("bad", false, errInvalidated)
	f.want("bad", true, errInvalidated)
	f.want("other", false, errMarked)
	f.want("other", true, errMarked)
	f.want("fresh", false, errMarked)
	if _, err := f.get(uuid.New(), "bad", false); err != nil {
		t.Fatalf("a marker reached another agent: %v", err)
	}
	fresh := f.want("fresh", true, nil)
	if fresh.Err() != nil {
		t.Fatal("the probe's session is not valid")
	}
	f.want("other", false, nil) // known and valid again
	f.want("bad", true, errRetired)
	f.want("bad", false, errRetired)
	f.release(hung)
	f.clock.Advance(retiredFor - time.Second)
	f.want("bad", false, errRetired)
	f.clock.Advance(time.Second)
	f.want("bad", false, nil)
}

func TestLPMarkerExpiresFromTheFailure(t *testing.T) {
	f := newLPFixture(t)
	s := f.want("bad", false, nil)
	f.invalidate(f.agent, s)
	f.invalidate(f.agent, s) // a second failure of the same session changes nothing
	f.release(s)
	f.clock.Advance(299 * time.Second)
	f.want("bad", false, errInvalidated) // does not prolong it
	f.clock.Advance(time.Second)
	f.want("bad", false, nil)
}

func TestSettingTheClockNeitherEndsNorSparesAnLPSession(t *testing.T) {
	for _, marker := range []bool{false, true} {
		f := newLPFixture(t)
		s := f.want("n", false, nil)
		if marker {
			f.invalidate(f.agent, s)
		}
		f.release(s)
		left := func() int {
			f.sessions(f.agent, func(*lpSession[*bounds]) {})
			return f.size()
		}
		f.clock.Step(24 * time.Hour)
		kept := left()
		f.clock.Step(-48 * time.Hour)
		f.clock.Advance(300 * time.Second)
		if after := left(); kept != 1 || after != 0 {
			t.Errorf("marker %t: %d at once, %d after the idle time", marker, kept, after)
		}
	}
}

func TestLPEvictsOnlyIdleValidSessionsOfTheSameAgent(t *testing.T) {
	f := newLPFixture(t)
	var held []*lpSession[*bounds]
	for i := range 16 {
		held = append(held, f.want(fmt.Sprint("n", i), false, nil))
		f.clock.Advance(time.Second)
	}
	f.want("n16", false, errFull)
	f.release(held[3])
	f.clock.Advance(time.Second)
	f.release(held[1]) // idle too, but used later
	f.want("n16", false, nil)
	if held[3].Err() == nil || held[1].Err() != nil {
		t.Fatal("not the oldest idle session was evicted")
	}
	f.want("n17", false, nil)
	f.want("n18", false, errFull)
	if f.size() != 16 {
		t.Fatalf("size %d", f.size())
	}
}

func TestLPMarkersAreNeverEvicted(t *testing.T) {
	f := newLPFixture(t)
	for i := range 15 {
		s := f.want(fmt.Sprint("n", i), false, nil)
		_ = s
	}
	bad := f.want("bad", false, nil)
	f.release(bad)
	f.invalidate(f.agent, bad)
	f.want("fresh", false, errMarked)
	f.want("fresh", true, nil) // the probe retires the marker, which makes the room
	if f.size() != 16 {
		t.Fatalf("size %d", f.size())
	}
}

func TestLPTotalLimitSparesOtherAgents(t *testing.T) {
	f := newLPFixture(t)
	agents := []uuid.UUID{uuid.New(), uuid.New(), uuid.New()}
	for i := range 40 {
		s, err := f.get(agents[i%3], fmt.Sprint("n", i), false)
		if err != nil {
			t.Fatal(err)
		}
		f.release(s)
	}
	f.want("new", false, errFull) // idle sessions of others stay
	s, err := f.get(agents[0], "again", false)
	if err != nil {
		t.Fatalf("an agent with an idle session must make its own room: %v", err)
	}
	f.release(s)
	f.clock.Advance(300 * time.Second)
	f.want("new", false, nil) // others' idle sessions have expired
	if f.size() != 1 || len(f.agents) != 1 {
		t.Fatalf("%d sessions, %d agents left", f.size(), len(f.agents))
	}
}

func TestLPDropEndsEverySessionOfTheAgent(t *testing.T) {
	f := newLPFixture(t)
	a, b := f.want("a", false, nil), f.want("b", false, nil)
	f.invalidate(f.agent, b)
	archived := errors.New("archived")
	f.drop(f.agent, archived)
	if !errors.Is(a.Err(), archived) || f.size() != 0 || len(f.agents) != 0 {
		t.Fatal("sessions left after drop")
	}
	f.release(a)
	f.release(b)
	f.invalidate(f.agent, a) // a late failure of a dropped session
	f.want("a", false, nil)
}

func TestLPPollingIsVisible(t *testing.T) {
	f := newLPFixture(t)
	s := f.want("a", false, nil)
	f.polling(s, 1)
	seen := 0
	f.sessions(f.agent, func(i *lpSession[*bounds]) {
		if i.Nonce == "a" && i.polls > 0 {
			seen++
		}
	})
	f.polling(s, -1)
	f.sessions(f.agent, func(i *lpSession[*bounds]) {
		if i.polls <= 0 {
			seen++
		}
	})
	if seen != 2 {
		t.Fatalf("seen %d", seen)
	}
}

func TestLPRemembersAcceptedFramesInBoundedMemory(t *testing.T) {
	f := newLPFixture(t)
	used := agentwire.Accepted{Seq: 7, Time: start}
	for i := range 2 * maxSpent {
		s := f.want(fmt.Sprint("n", i), false, nil)
		s.State.Accepted = used
		f.release(s)
	}
	f.drop(f.agent, errBadToken)
	if n := len(f.agents[f.agent].spent.sessions); n != maxSpent {
		t.Fatalf("%d departed sessions are kept", n)
	}
	f.clock.Advance(agentwire.MaxSkew)
	for i := range 2 * maxSpent {
		s := f.want(fmt.Sprint("n", i), false, nil)
		if s.State.Accepted != used {
			t.Fatalf("session %d resumes from %+v", i, s.State.Accepted)
		}
		f.release(s)
	}
	f.clock.Advance(time.Hour)
	f.sessions(f.agent, nil)
	if len(f.agents) != 0 {
		t.Fatal("frames that are too old to verify are still remembered")
	}
}
