package bridge

import (
	"context"
	"fmt"
	"time"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/store"
)

// The console shows a run in progress. In a channel, a long run would look like a question that was lost.

const progressInterval = 15 * time.Second

// lastMilestone is the last time at which a run of that age is reported, or 0. They grow apart, because each report notifies phones.
func lastMilestone(age time.Duration) time.Duration {
	switch {
	case age >= time.Hour:
		return age.Truncate(time.Hour)
	case age >= 10*time.Minute:
		return 10 * time.Minute
	case age >= time.Minute:
		return time.Minute
	}
	return 0
}

// progress is a report of a run. Its id is recorded among the messages, so that a restart repeats none.
type progress struct {
	pair             Pair
	id, rootID, text string
}

// reportProgress runs until ctx ends. It takes the writer only if a report is due.
func (c *connection) reportProgress(ctx context.Context) {
	loop.Every(ctx, c.o.Clock, progressInterval, progressInterval, func() {
		var due []progress
		err := c.o.Store.View(ctx, func(tx store.Reader) (err error) {
			due, err = c.dueProgress(tx)
			return err
		})
		if err != nil || len(due) > 0 {
			_ = c.update(ctx, c.queueProgress) // the next turn repeats it
		}
		for _, p := range c.bridge.Pairs {
			_ = c.reportOffline(ctx, p) // likewise
		}
	})
}

// queueProgress reads the runs again, so that no report follows its run's answer.
func (c *connection) queueProgress(tx *store.Tx) error {
	due, err := c.dueProgress(tx)
	if err != nil {
		return err
	}
	for _, report := range due {
		if err := putMessage(tx, report.pair, message{id: report.id, rootID: report.rootID}); err != nil {
			return err
		}
		if err := c.enqueue(tx, report.pair, entry{action: actionAdvise, advice: report.text, rootID: report.rootID}); err != nil {
			return err
		}
	}
	return nil
}

func (c *connection) dueProgress(tx store.Reader) (due []progress, err error) {
	err = c.eachPair(tx, func(p Pair) error {
		runs, err := timeline.RunningIn(tx, p.Room.No)
		if err != nil {
			return err
		}
		for _, run := range runs {
			report, err := progressOf(tx, p, run)
			if err != nil {
				return err
			}
			if report != nil {
				due = append(due, *report)
			}
		}
		return nil
	})
	return due, err
}

// progressOf returns nil unless a report is due. Only whoever has asked in the channel is waiting there.
func progressOf(tx store.Reader, p Pair, run room.Order) (*progress, error) {
	age := tx.Now().Sub(run.StartedAt)
	milestone := lastMilestone(age)
	if milestone == 0 {
		return nil, nil
	}
	id := fmt.Sprintf("run %s at %s", run.ID, milestone)
	reported, err := selectMessage(tx, p, id)
	if err != nil || reported.id != "" {
		return nil, err
	}
	question, err := timeline.ItemByID(tx, run.MessageID)
	if err != nil {
		return nil, err
	}
	original, err := selectOriginal(tx, p, question.No)
	if err != nil || original.id == "" {
		return nil, err
	}
	text := fmt.Sprintf("`%s` has been working on this for %s. To stop it, reply `!stop` in this thread.",
		run.AgentName, human.Count(int(age.Minutes()), "minute"))
	return &progress{pair: p, id: id, rootID: original.rootID, text: text}, nil
}
