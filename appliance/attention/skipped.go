package attention

import (
	"context"
	"time"

	"signalbox/appliance/agent/fire"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/notify"
)

// skippedRuns reports every long gap, but lists a schedule only until it runs again: its catch_up accepts that run in their place.
func (v survey) skippedRuns() error {
	list, err := fire.ListSkipped(v.tx, v.project.No)
	if err != nil {
		return err
	}
	for i := range list {
		skipped := &list[i]
		s := &skipped.Schedule
		c := Concern{ID: s.ID, Name: s.Name, Count: skipped.Runs, Since: skipped.Since, LastAt: skipped.At, Detail: whySkipped(skipped)}
		c.Title = "schedule " + s.Name + " skipped " + human.Count(skipped.Runs, "run")
		if !skipped.Since.Equal(skipped.First) {
			c.Title += " in 24 hours"
		}
		c.stage, c.stageGrows = stageAt(skipped.First), true
		c.links = scheduleLinks(s, skipped.Last)
		c.follows, err = v.pastOutages(s.Engine)
		if err != nil {
			return err
		}
		if skipped.HasRunSince {
			v.addCase(condition.RunsSkipped, c)
			continue
		}
		c.Next = "signalbox schedules trigger " + s.ID.String()
		v.add(condition.RunsSkipped, c)
	}
	return nil
}

func whySkipped(skipped *fire.SkippedRuns) string {
	due := "at " + skipped.First.UTC().Format(time.RFC3339)
	if skipped.Last.After(skipped.First) {
		due = "from " + skipped.First.UTC().Format(time.RFC3339) + " to " + skipped.Last.UTC().Format(time.RFC3339)
	}
	cause := "Signalbox was down or held up"
	if skipped.WereBuffered {
		cause = "No agent could submit the task"
	}
	return cause + " when it was due " + due + ", and its catch_up is " + string(skipped.Schedule.CatchUp)
}

// endOfSkippedRuns sends nothing, because no later event makes the message untrue.
func (survey) endOfSkippedRuns(context.Context, notify.Subject) (notify.Ending, error) {
	return expired, nil
}
