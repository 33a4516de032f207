package proposal

import (
	"testing"
	"time"

	"signalbox/appliance/agent/task"
)

func TestEndingOfARetry(t *testing.T) {
	first, second := time.Unix(100, 0), time.Unix(200, 0)
	for name, c := range map[string]struct {
		engine, newID string
		task          task.Task
		want          ending
	}{
		"no event yet":         {"celery", "b", task.Task{}, unfinished},
		"retries by itself":    {"celery", "b", task.Task{State: task.Retry}, unfinished},
		"revoked":              {"celery", "b", task.Task{State: task.Revoked}, cancelled},
		"lost":                 {"celery", "b", task.Task{Running: task.Running{LostAt: second}}, lost},
		"orphaned":             {"celery", "b", task.Task{Running: task.Running{LostAt: second, Orphaned: true}}, unfinished},
		"no new id":            {"celery", "", task.Task{State: task.Failure, FinishedAt: &second}, untraceable},
		"same id, old failure": {"rq", "a", task.Task{State: task.Failure, FinishedAt: &first}, unfinished},
		"same id, new failure": {"rq", "", task.Task{State: task.Failure, FinishedAt: &second}, failedAgain},
		"same id, success":     {"rq", "", task.Task{State: task.Success, FinishedAt: &second}, succeeded},
	} {
		got := queuedRetry{oldID: "a", newID: c.newID, failedAt: first}.ending(c.engine, &c.task)
		if got != c.want {
			t.Errorf("%s: %s", name, endings[got].counted)
		}
	}
}

func TestEndingOfAnExactRetry(t *testing.T) {
	stillFailed := task.Task{State: task.Failure, FinishedAt: new(time.Unix(100, 0))}
	for state, want := range map[string]ending{"": unfinished, task.Started: unfinished, task.Success: succeeded, task.Failure: failedAgain,
		task.Revoked: cancelled} {
		r := queuedRetry{oldID: "a", newID: "a", failedAt: *stillFailed.FinishedAt, isExact: true, endState: state}
		if got := r.ending("celery", &stillFailed); got != want {
			t.Errorf("%q: %s", state, endings[got].counted)
		}
	}
}
