package attention

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
)

const (
	// Retries are an outage once there are surgeFailures of them over retryMinutes, and no result in between.
	retryMinutes = 10
	// onlyRetried is the link "reason" of such a case.
	onlyRetried = "retries"
)

// retryStreak is the retried attempts of one task name since its last result. A final failure ends it too, because the failure's
// group reports the trouble from then on.
type retryStreak struct {
	retries     int64
	first, last int // minutes
}

func retriesSinceResult(minutes []trend.Outcomes) (s retryStreak) {
	for i, o := range minutes {
		switch {
		case o.Total() > 0:
			s = retryStreak{}
		case o.Retried > 0 && s.retries == 0:
			s = retryStreak{o.Retried, i, i}
		case o.Retried > 0:
			s.retries += o.Retried
			s.last = i
		}
	}
	return s
}

// isOutage allows for a task that polls by retrying, and so usually needs many attempts.
func (s retryStreak) isOutage(usual trend.Outcomes) bool {
	isUsual := usual.Succeeded > 0 && s.retries <= surgeFactor*usual.Retried/usual.Succeeded
	return s.retries >= surgeFailures && s.last-s.first >= retryMinutes && !isUsual
}

// retriedTasks reads the minutes only for tasks with enough retries.
func (v survey) retriedTasks(from time.Time, except []string) error {
	if v.src.Backlog.Pending() {
		return nil
	}
	retries, err := trend.RetriesByTask(v.tx, v.project.No, from)
	maps.DeleteFunc(retries, func(name string, n int64) bool { return n < surgeFailures || slices.Contains(except, name) })
	if err != nil || len(retries) == 0 {
		return err
	}
	names := slices.Sorted(maps.Keys(retries))
	minutes, err := trend.OutcomesOf(v.tx, v.project.No, names, trend.Range{Since: from, Step: time.Minute})
	names = slices.DeleteFunc(names, func(name string) bool { return !retriesSinceResult(minutes[name]).isOutage(trend.Outcomes{}) })
	if err != nil || len(names) == 0 {
		return err
	}
	dayBefore, err := outcomesOfDayBefore(v.tx, v.project.No, names, from)
	for i := 0; err == nil && i < len(names); i++ {
		name := names[i]
		s := retriesSinceResult(minutes[name])
		usual := sumOf(dayBefore[name]).Plus(sumOf(minutes[name][:s.first]))
		if s.isOutage(usual) {
			err = v.retriedTask(name, s, from, usual)
		}
	}
	return err
}

func (v survey) retriedTask(name string, s retryStreak, from time.Time, usual trend.Outcomes) error {
	c := Concern{Key: v.surgeCase(name).Key, Of: "task", Name: name, Count: s.retries}
	c.Since = from.Add(time.Duration(s.first) * time.Minute)
	c.LastAt = from.Add(time.Duration(s.last) * time.Minute)
	t, err := selectLastRetried(v.tx, v.project.No, name, c.Since, c.LastAt.Add(time.Minute))
	if err != nil || t.id == uuid.Nil {
		return err
	}
	c.ID = t.id
	c.Title = fmt.Sprintf("task %s was retried %d times without a success", name, s.retries)
	c.Detail = "every attempt has failed for " + human.Span(c.LastAt.Sub(c.Since))
	headline, err := task.LatestError(v.tx, t.no)
	if err != nil {
		return err
	}
	switch isPlain := task.IsPlainRetry(headline); {
	case isPlain && usual.Succeeded == 0: // It may be polling, and nothing says for how long it usually does.
		return nil
	case isPlain:
		c.Detail = "it has retried for " + human.Span(c.LastAt.Sub(c.Since)) + ", far more often than it usually needs"
	case headline != "":
		c.headline = c.Title + ": " + headline
		c.Detail = "newest error: " + headline + "; " + c.Detail
	}
	c.Next = "signalbox tasks list --state retry"
	if ref := t.engine + ":" + t.taskID; plainRef.MatchString(ref) {
		c.Next = "signalbox tasks explain " + ref
	}
	c.links = map[string]string{"engine": t.engine, "task_id": t.taskID, "task_name": name, "reason": onlyRetried, "failure_id": ""}
	v.add(condition.FailureSurge, c)
	return nil
}
