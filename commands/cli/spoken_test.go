package cli

import (
	"testing"
	"time"

	"signalbox/appliance/kit/input"
	"signalbox/transport/api/shape"
)

func TestSentencesSayTimesAsPeopleDo(t *testing.T) {
	now := time.Date(2027, 1, 1, 1, 22, 20, 0, time.UTC)
	o := NewOptions(Stdio{}, Assets{})
	o.Now = func() time.Time { return now }
	for d, want := range map[time.Duration]string{0: "now", -5 * time.Second: "5s ago", -184 * time.Second: "3m ago",
		3 * time.Hour: "in 3h", -72 * time.Hour: "3 days ago", -40 * 24 * time.Hour: "2026-11-22"} {
		if got := o.Out.Relative(new(shape.Time(now.Add(d)))); got != want {
			t.Errorf("%s: %q, want %q", d, got, want)
		}
	}
	if got := o.Out.When(new(shape.Time(now))); got != "2027-01-01T01:22:20.000000Z" {
		t.Errorf("a table in a pipe has %q", got)
	}
	if back, err := input.Time(Moment(now)); err != nil || !back.Equal(now) {
		t.Errorf("%q is read as %s: %v", Moment(now), back, err)
	}
}

func TestAStateIsTakenAsItIsShown(t *testing.T) {
	states := []string{"started", "lost", "failure", "unknown", "may_not_have_run", "waiting"}
	for text, want := range map[string][2]string{ // for a list, and for an action, which must select no more than was said
		"started (lost)": {"lost", "lost"}, "unknown (may not have run)": {"may_not_have_run", "may_not_have_run"},
		"FAILED": {"failure", "failure"}, "started (worker offline)": {"started", ""}, "waiting: no route": {"waiting", ""}, "done": {"", ""},
	} {
		if got := [2]string{(&OneOf{Words: states, IsState: true}).Match(text), MatchState(states, text)}; got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
}
