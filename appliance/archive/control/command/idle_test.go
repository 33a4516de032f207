package command_test

import (
	"context"
	"testing"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/archive/control/command"
	"signalbox/store"
)

// A command costs its connection one transaction, and the hints that bring no command cost none.
func TestOneClaimForACommand(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	link := r.register()
	lane := &countingLane{Lane: r.db}
	r.queue = command.NewQueue(lane, r.reg, command.Options{Clock: r.clock, Hub: r.hub})
	r.queue.Handle(archive.InventoryQuery, r)
	s, _ := r.connect(link)
	for range 3 {
		row := r.enqueue(link, query())
		r.expect(s, row)
		r.mustAck(link, row)
		r.clock.Advance(2 * time.Second)
		r.expect(s)
	}
	if lane.transactions != 6 {
		t.Errorf("%d transactions for three claims and three answers", lane.transactions)
	}
}

// Without an answer, the time at which a command left reaches the ledger with the next attempt, or when the connection ends.
func TestUnansweredCommandsAreStamped(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	r.run()
	link := r.register()
	s, woken := r.connect(link)
	first := r.enqueue(link, query())
	r.expect(s, first)
	r.clock.BlockUntil(1)
	r.clock.Advance(15 * time.Second)
	<-woken
	r.expect(s, first)
	if d := r.ledger(first.No); !d[0].SentAt.Equal(begin) {
		t.Errorf("after the next attempt: %+v", d)
	}
	second := r.enqueue(link, query())
	r.expect(s, second)
	if err := s.Close(ctx, "gone"); err != nil {
		t.Fatal(err)
	}
	if d := r.ledger(second.No); d[0].Outcome != command.InFlight || !d[0].SentAt.Equal(r.clock.Now()) {
		t.Errorf("after the end: %+v", d)
	}
}

func TestSettingTheClockNeitherHastensNorDelaysTheNextAttempt(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	link := r.register()
	s, _ := r.connect(link)
	row := r.enqueue(link, query())
	r.expect(s, row)
	r.clock.Step(time.Hour)
	r.expect(s)
	r.clock.Step(-2 * time.Hour)
	r.clock.Advance(15 * time.Second)
	r.expect(s, row)
}

type countingLane struct {
	store.Lane
	transactions int
}

func (l *countingLane) Update(ctx context.Context, op string, fn func(*store.Tx) error) error {
	l.transactions++
	return l.Lane.Update(ctx, op, fn)
}

func (l *countingLane) View(ctx context.Context, fn func(store.Reader) error) error {
	l.transactions++
	return l.Lane.View(ctx, fn)
}
