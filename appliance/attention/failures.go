package attention

import (
	"cmp"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/failure"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/trend"
	"signalbox/appliance/condition"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

const (
	// maxFailures is how many failure groups of one project get a line each.
	maxFailures = 20
	// recentFailures is how many of a group's latest failures show how often it fails.
	recentFailures = 10
	// recoveryFactor times the usual number of successes between two failures must have followed the last one. A task that goes on
	// failing at random has such a run after about one failure in a hundred.
	recoveryFactor = 5
	// recoveryQuiet keeps a busy task from counting as recovered in a short pause. It is never enough by itself.
	recoveryQuiet = 5 * time.Minute
	// recoveryShown is how long a group that has recovered is still listed as such.
	recoveryShown = time.Hour
)

// Failures are the open failure groups, which follow the outages in a List.
type Failures struct {
	Failing, Recovered int       // counts of all groups, listed or not
	JustRecovered      []Concern // within recoveryShown
}

func (c *Concern) isFailure() bool { return c.Condition == condition.TaskFailed }

// heaviest orders failure groups by weight and keeps the first n.
func heaviest(groups []Concern, n int) []Concern {
	slices.SortFunc(groups, func(a, b Concern) int {
		return cmp.Or(cmp.Compare(b.Weight, a.Weight), b.LastAt.Compare(a.LastAt), cmp.Compare(a.Key, b.Key))
	})
	return groups[:min(len(groups), n)]
}

// failures weighs every open group before it cuts the list. A project has at most agent.failure_groups of them.
func (v survey) failures() error {
	groups, err := selectOpenFailures(v.tx, v.project.No)
	if err != nil || len(groups) == 0 {
		return err
	}
	weights, err := trend.FailuresOfDay(v.tx, v.project.No)
	if err != nil {
		return err
	}
	oldest := slices.MinFunc(groups, func(a, b openFailure) int { return a.recentFrom.Compare(b.recentFrom) })
	successes, err := readSuccesses(v.tx, v.project.No, oldest.recentFrom)
	if err != nil {
		return err
	}
	var failing, stopped []Concern
	classes := map[uuid.UUID]string{}
	all := &v.found.failures
	for _, g := range groups {
		r, err := g.recovery(successes, v.tx.Now())
		if err != nil {
			return err
		}
		c := g.concern(weights[g.id])
		if v.watching && v.tx.Now().Sub(g.lastAt) < overFor && (!r.recovered || r.recent) {
			v.addCase(condition.TaskFailed, v.failureCase(&g, c, r.recovered))
		}
		if !r.recovered {
			failing = append(failing, c)
			continue
		}
		if all.Recovered++; r.recent {
			c.Level = condition.Recovered
			c.Detail = "succeeded " + human.Plural(r.successes, "time", "times") + " since it last failed"
			stopped, classes[g.id] = append(stopped, c), g.class
		}
	}
	if err := v.listStopped(stopped, classes); err != nil {
		return err
	}
	all.Failing += len(failing)
	for _, c := range heaviest(failing, maxFailures) {
		v.addEntry(condition.TaskFailed, c)
	}
	return nil
}

// listStopped lists the groups that have just stopped failing. One has recovered only if it has left no work undone.
func (v survey) listStopped(groups []Concern, classes map[uuid.UUID]string) error {
	if v.watching { // an all-clear counts for itself
		return nil
	}
	for _, c := range heaviest(groups, maxFailures) {
		left, err := task.CountUndone(v.tx, c.ID)
		if err != nil {
			return err
		}
		verb, preposition := " has recovered", " from "
		if c.Undone = left.Summary(); c.Undone != "" {
			verb, preposition = " has stopped failing", " with "
		}
		c.Title = c.Name + verb
		if class := classes[c.ID]; class != "" {
			c.Title += preposition + class
		}
		c.Title += left.TitleNote()
		c = v.complete(condition.TaskFailed, c)
		c.Next = cmp.Or(left.ListCommand(c.ID, v.project.Slug), c.Next)
		v.found.failures.JustRecovered = append(v.found.failures.JustRecovered, c)
	}
	return nil
}

// recovery is what a task's successes say about one of its failure groups.
type recovery struct {
	recovered bool
	recent    bool  // it had not recovered recoveryShown ago
	successes int64 // since the last failure
}

// successCounter is storedSuccesses.
type successCounter interface {
	Between(task string, from, until time.Time) (int64, error)
	ofRetries(group uuid.UUID, from, until time.Time) (int64, error)
}

type storedSuccesses struct {
	*trend.Successes
	tx store.Reader
}

func readSuccesses(tx store.Reader, projectNo int64, since time.Time) (storedSuccesses, error) {
	counts, err := trend.ReadSuccesses(tx, projectNo, since)
	return storedSuccesses{counts, tx}, err
}

// successesUntil counts those after the group's last failure. The trends leave out the minute of that failure, in which a quick
// retry may have repaired everything. A task that seldom runs would then go on counting as failing, and its next outage be no news.
func (g openFailure) successesUntil(s successCounter, until time.Time) (int64, error) {
	n, err := s.Between(g.task, g.lastAt, until)
	if err != nil || n > 0 {
		return n, err
	}
	return s.ofRetries(g.id, g.lastAt, until)
}

// recovery asks for more successes than chance explains: a task that fails for one order in ten succeeds after most of its failures.
func (g openFailure) recovery(s successCounter, now time.Time) (r recovery, err error) {
	if g.fingerprint == failure.CatchAll || now.Sub(g.lastAt) < recoveryQuiet {
		return r, nil
	}
	if r.successes, err = g.successesUntil(s, now.Add(trend.Kept)); err != nil || r.successes == 0 {
		return r, err
	}
	needed := int64(1)
	if g.recent > 1 {
		between, err := s.Between(g.task, g.recentFrom, g.lastAt)
		if err != nil {
			return r, err
		}
		needed = max(1, recoveryFactor*between/(g.recent-1))
	}
	if r.recovered = r.successes >= needed; !r.recovered {
		return r, nil
	}
	then := now.Add(-recoveryShown)
	before, err := g.successesUntil(s, then)
	r.recent = before < needed || then.Sub(g.lastAt) < recoveryQuiet
	return r, err
}

// HadRecovered reports whether a group that has just failed again was listed as recovered until then.
func HadRecovered(tx store.Reader, group *failure.Group, failedAt time.Time) (bool, error) {
	if group.FailedBefore.IsZero() || failedAt.Sub(group.FailedBefore) < recoveryQuiet {
		return false, nil
	}
	g := openFailure{id: group.ID, task: group.TaskName, fingerprint: group.Fingerprint, lastAt: group.FailedBefore}
	if err := g.readRecent(tx, group.No); err != nil {
		return false, err
	}
	successes, err := readSuccesses(tx, group.ProjectNo, g.recentFrom)
	if err != nil {
		return false, err
	}
	r, err := g.recovery(successes, failedAt)
	return r.recovered, err
}

func (g openFailure) concern(weight int64) Concern {
	c := Concern{Key: condition.TaskFailed.Name + "-" + g.id.String(), ID: g.id,
		Name: g.task, Title: g.task + " fails", Detail: human.Plural(g.failures, "failure", "failures"),
		Count: g.failures, Weight: weight, Since: g.firstAt, LastAt: g.lastAt}
	if g.fingerprint == failure.CatchAll {
		c.Name, c.Title = "", "tasks fail in more ways than the project has failure groups"
	} else if g.class != "" {
		c.Title += " with " + g.class
	}
	if g.frame != "" {
		c.Detail += " at " + g.frame
	}
	if g.reopened > 0 {
		c.Detail += ", regressed " + human.Plural(g.reopened, "time", "times")
		if !g.byPerson {
			c.Since = g.stateAt
		}
	}
	return c
}
