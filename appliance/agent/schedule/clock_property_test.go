package schedule_test

import (
	"context"
	"math/rand/v2"
	"strconv"
	"testing"
	"time"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/date"
	"signalbox/store"
	"signalbox/store/storetest"
)

const oneDay = 24 * time.Hour

// clockWorld is a scheduler on a machine whose clock is set at random. It knows the true time, and keeps its own log of runs.
type clockWorld struct {
	*rig
	random    *rand.Rand
	date      *date.Clock
	stored    date.State
	schedules []schedule.Schedule
	created   map[int64]time.Time // the true time, of those that were created under a right clock
	fired     map[[2]int64]bool   // by schedule and slot
}

func newClockWorld(t *testing.T, seed uint64) *clockWorld {
	w := &clockWorld{rig: newRig(t), random: rand.New(rand.NewPCG(seed, 1)), created: map[int64]time.Time{}, fired: map[[2]int64]bool{}}
	w.date = date.New(w.clock)
	w.db = storetest.Reopen(t, w.db, func(o *store.Options) { o.Clock = w.date })
	w.opts.Clock, w.opts.CatchUpMost = w.date, 20
	w.boot()
	return w
}

// boot forgets what was not stored, as a crash does.
func (w *clockWorld) boot() {
	w.date.Load(w.stored, func(_ context.Context, s date.State) error {
		w.stored = s
		return nil
	})
	w.restart()
}

func trueTime(c *clock.Fake) time.Time { return start.Add(c.Elapsed()) }

func (w *clockWorld) setClock(off time.Duration) {
	w.clock.Step(trueTime(w.clock).Add(off).Sub(w.clock.Now()))
}

func (w *clockWorld) upTo(d time.Duration) time.Duration {
	return time.Duration(w.random.Int64N(int64(d))).Truncate(time.Second)
}

func (w *clockWorld) addSchedule() {
	how := []schedule.CatchUp{schedule.Skip, schedule.FireOne, schedule.FireAll}[w.random.IntN(3)]
	name := strconv.Itoa(len(w.schedules))
	s := w.create([]schedule.Definition{
		define(name, schedule.Cron, "@daily", how),
		define(name, schedule.Cron, "0 0 3 3 *", how),
		define(name, schedule.Interval, "5h", how),
		define(name, schedule.Clocked, w.date.Now().Add(time.Hour).Format(time.RFC3339), how),
	}[w.random.IntN(4)])
	w.schedules = append(w.schedules, s)
	if r := w.date.Read(); r.Now.Equal(trueTime(w.clock)) && !r.Ahead {
		w.created[s.No] = r.Now
	}
}

func (w *clockWorld) act() {
	switch w.random.IntN(12) {
	case 0:
		w.addSchedule()
	case 1:
		w.setClock(w.upTo(12*oneDay) - 6*oneDay)
	case 2:
		w.setClock([]time.Duration{-200 * oneDay, 365 * oneDay, time.Unix(0, 0).Sub(start)}[w.random.IntN(3)])
	case 3, 4:
		w.setClock(0)
	case 5:
		w.clock.Advance(w.upTo(oneDay))
		w.boot()
	case 6:
		w.date.Confirm()
		if w.date.Now().Before(trueTime(w.clock)) {
			clear(w.created) // a person has vouched for a date before them
		}
	case 7:
		s := w.schedules[w.random.IntN(len(w.schedules))]
		for _, on := range []bool{false, true} {
			_, _ = w.sched.SetEnabled(w.t.Context(), w.by, w.project.No, s.ID, on) // refused for a one-off that is over
		}
	default:
		w.clock.Advance(w.upTo(2 * oneDay))
	}
}

// check lets the scheduler work, judges its runs, and prunes them.
func (w *clockWorld) check() {
	if err := w.date.Save(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	w.step()
	for _, s := range w.schedules {
		shown, _ := w.get(s)
		for _, f := range w.fires(s) {
			key := [2]int64{s.No, f.slot.Unix()}
			switch {
			case w.fired[key]:
				w.t.Fatalf("schedule %s: slot %v fired twice", s.Name, f.slot)
			case f.slot.Before(w.created[s.No]), f.slot.Before(shown.CreatedAt):
				w.t.Fatalf("schedule %s of %v: slot %v fired", s.Name, s.CreatedAt, f.slot)
			case date.Behind(w.date):
				w.t.Fatalf("schedule %s fired while the clock was behind", s.Name)
			}
			w.fired[key] = true
		}
	}
	w.update(func(tx *store.Tx) error {
		_, err := tx.Exec(`DELETE FROM fires`)
		return err
	})
}

func TestNoSlotFiresTwiceOrBeforeItsScheduleWhateverTheClockDoes(t *testing.T) {
	t.Parallel()
	for seed := range uint64(sweep.Length(sweep.Size(4, 25), 1000)) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			w := newClockWorld(t, seed)
			witness := w.create(define("witness", schedule.Cron, "@hourly", schedule.FireOne))
			w.schedules = append(w.schedules, witness)
			for range 80 {
				w.check()
				w.act()
			}
			w.setClock(0)
			w.date.Confirm()
			w.check()
			shown, _ := w.get(witness)
			if shown.NextRunAt.After(w.date.Now().Add(date.MaxGap)) {
				t.Errorf("at %v, an hourly schedule waits until %v", w.date.Now(), shown.NextRunAt)
			}
		})
	}
}

func TestAScheduleMadeUnderASlowClockDoesNotCatchUp(t *testing.T) {
	t.Parallel()
	w := newClockWorld(t, 0)
	w.setClock(-3 * oneDay)
	s := w.create(define("hourly", schedule.Cron, "@hourly", schedule.FireAll))
	w.setClock(0)
	w.run(start.Add(time.Hour + time.Second))
	w.checkSlots(s, schedule.OriginSlot, every(start, time.Hour, 1)...)
}

func TestARestoreUnderAClockFarBehindRepeatsNoRunOfTheLostServer(t *testing.T) {
	t.Parallel()
	w := newClockWorld(t, 0)
	s := w.create(define("daily", schedule.Cron, "@daily", schedule.FireAll))
	w.check()
	w.clock.Advance(3 * oneDay)
	w.setClock(-200 * oneDay)
	w.boot()
	w.update(func(tx *store.Tx) error { return w.runner.DecideMissed(tx, w.starter.StartFire) })
	w.setClock(0)
	w.step()
	if runs := w.fires(s); len(runs) > 0 {
		t.Errorf("ran again: %v", runs)
	}
}
