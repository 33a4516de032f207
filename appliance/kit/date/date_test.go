package date_test

import (
	"context"
	"testing"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/date"
)

const day = 24 * time.Hour

var start = time.Date(2027, 1, 4, 12, 0, 0, 0, time.UTC)

type machine struct {
	*clock.Fake
	stored date.State
	writes int
}

func (m *machine) boot() *date.Clock {
	c := date.New(m.Fake)
	c.Load(m.stored, func(_ context.Context, s date.State) error {
		m.stored = s
		m.writes++
		return nil
	})
	return c
}

func (m *machine) run(t *testing.T, c *date.Clock, minutes int) {
	for range minutes {
		if err := c.Save(t.Context()); err != nil {
			t.Fatal(err)
		}
		m.Advance(time.Minute)
	}
}

func TestLimits(t *testing.T) {
	for step, want := range map[time.Duration][2]bool{
		-7*day - time.Second: {true, false}, -7 * day: {}, 7 * day: {}, 7*day + time.Second: {false, true},
	} {
		m := clock.NewFake(start)
		c := date.New(m)
		m.Step(step)
		if r := c.Read(); [2]bool{r.Behind, r.Ahead} != want || r.Now.Equal(m.Now()) == r.Behind {
			t.Errorf("after a step of %v: %+v", step, r)
		}
	}
	if !date.Behind(date.New(clock.NewFake(time.Unix(0, 0)))) {
		t.Error("a first start trusts 1970")
	}
}

func TestACrashNeverTakesTheDateBack(t *testing.T) {
	for minutes := 1; minutes < 130; minutes++ {
		m := &machine{Fake: clock.NewFake(start)}
		c := m.boot()
		m.run(t, c, minutes)
		if m.writes > 1+minutes/60 {
			t.Fatalf("%d writes in %d minutes", m.writes, minutes)
		}
		for _, most := range []time.Duration{time.Hour, time.Minute, time.Minute} {
			last := c.Now()
			m.Step(-200 * day)
			c = m.boot()
			if step := c.Now().Sub(last); step < 0 || step > most+time.Second {
				t.Fatalf("a crash after %d minutes moved the date by %v", minutes, step)
			}
			m.run(t, c, minutes)
		}
	}
}

func TestEstimatedTimesGetTheirFullRetention(t *testing.T) {
	m := clock.NewFake(start)
	c := date.New(m)
	m.Step(-200 * day)
	stored := c.Now()
	m.Advance(day)
	if date.Cutoff(c, time.Hour).After(start) || date.Extension(c, start, time.Hour) == 0 {
		t.Error("something expires while the clock is behind")
	}
	m.Step(203 * day)
	if !start.Before(date.Cutoff(c, 2*day)) || date.Extension(c, start, 2*day) != 0 {
		t.Error("older data is kept too long")
	}
	if stored.Before(date.Cutoff(c, 2*day)) || date.Extension(c, stored, 2*day) != day {
		t.Error("data of one day counts as two days old")
	}
	m.Advance(day + time.Second)
	if !stored.Before(date.Cutoff(c, 2*day)) || date.Extension(c, stored, 2*day) != 0 {
		t.Error("data of two days is kept")
	}
}

func TestTimersGoByTheEstimate(t *testing.T) {
	m := clock.NewFake(start)
	c := date.New(m)
	m.Step(-200 * day)
	timer := c.NewTimer(time.Hour)
	timer.ResetAt(c.Now().Add(2 * time.Minute))
	for want := range 2 {
		m.Advance(time.Minute)
		if len(timer.C()) != want {
			t.Errorf("fired %d times in minute %d", len(timer.C()), want+1)
		}
	}
}
