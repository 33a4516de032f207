//go:build interop

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// weekRuleRetries is how often the rule retries a task.
const weekRuleRetries = 2

// weekLine is a line of the application's log. Event is sent, started, or the state in which an attempt ended.
type weekLine struct{ Event, ID, Worker, Engine, Name, Queue, Key, Exception string }

// loggedTask is all lines about one task.
type loggedTask struct {
	first    weekLine // the first that names it
	position int      // of that line
	starts   []weekLine
	ends     []weekLine
}

// state is "" for a task that no worker has run or dropped yet.
func (t loggedTask) state() string {
	for _, end := range t.ends {
		if end.Event != "retry" {
			return end.Event
		}
	}
	if len(t.starts) > 0 {
		return "started"
	}
	return ""
}

type weekLog map[string]loggedTask

func (r *rig) weekLog() weekLog {
	r.t.Helper()
	content, _ := os.ReadFile(filepath.Join(r.dir, "ran")) // missing until the first line
	log, position := weekLog{}, 0
	for text := range bytes.Lines(content[:bytes.LastIndexByte(content, '\n')+1]) {
		var line weekLine
		if err := json.Unmarshal(text, &line); err != nil {
			r.t.Fatalf("%v: %s", err, text)
		}
		t := log[line.ID]
		if position++; t.first.Name == "" {
			t.first, t.position = line, position
		}
		if line.Event == "started" {
			t.starts = append(t.starts, line)
		} else if line.Event != "sent" {
			t.ends = append(t.ends, line)
		}
		log[line.ID] = t
	}
	return log
}

func (log weekLog) has(name string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(log)), func(t loggedTask) bool { return t.first.Name == name })
}

// runsByKey lists the ids of each piece of work that retries repeat: the original, then its retries.
func (log weekLog) runsByKey() map[string][]string {
	runs := map[string][]string{}
	for _, id := range slices.SortedFunc(maps.Keys(log), func(a, b string) int { return log[a].position - log[b].position }) {
		if key := log[id].first.Key; key != "" {
			runs[key] = append(runs[key], id)
		}
	}
	return runs
}

// unfinished lists what the application has still to do, and work that has run too often.
func (log weekLog) unfinished(sent []string, lost string) (open []string) {
	for _, id := range slices.AppendSeq(slices.Clone(sent), maps.Keys(log)) {
		if state := log[id].state(); id != lost && (state == "" || state == "started") {
			open = append(open, fmt.Sprintf("%s %s has not ended", log[id].first.Name, id))
		}
	}
	for key, ids := range log.runsByKey() {
		want := 2
		if log[ids[0]].first.Name == "week.send_fax" {
			want = 1 + weekRuleRetries
		}
		if len(ids) != want {
			open = append(open, fmt.Sprintf("%s ran %d times, want %d", key, len(ids), want))
		}
	}
	return open
}

// tally counts statements such as "task ID attempt: retry on steady@vm". The log and the server each fill one, in the same words.
type tally map[string]int64

func (c tally) add(n int64, format string, args ...any) { c[fmt.Sprintf(format, args...)] += n }

func (log weekLog) tally(lost string) tally {
	c := tally{}
	for id, t := range log {
		c.add(1, "task %s is %s %s in %s: %s", id, t.first.Engine, t.first.Name, t.first.Queue, t.state())
		c.add(1, "tasks %s", t.state())
		for _, end := range t.ends {
			c.add(1, "task %s attempt: %s on %s", id, end.Event, end.Worker)
			if end.Event == "revoked" {
				c.add(1, "task %s expired", id)
				continue
			}
			for _, series := range []string{"total", "task " + t.first.Name, "queue " + t.first.Queue, "worker " + end.Worker} {
				c.add(1, "trend %s: %s", series, end.Event)
			}
			c.add(1, "worker %s: %s", end.Worker, end.Event)
			if end.Event == "failure" {
				c.add(1, "group %s %s", t.first.Name, end.Exception)
				c.add(1, "task %s group: %s %s", id, t.first.Name, end.Exception)
			}
		}
		if id == lost {
			c.add(1, "task %s attempt: started on %s", id, t.first.Worker)
			c.add(1, "task %s lost", id)
			c.add(1, "tasks lost")
		}
	}
	for _, ids := range log.runsByKey() {
		for i, id := range ids {
			firing := "skipped"
			if i+1 < len(ids) {
				c.add(1, "task %s retried as %s", id, ids[i+1])
				firing = map[string]string{"success": "helped", "failure": "no_help"}[log[ids[i+1]].state()]
			}
			if t := log[id]; t.state() == "failure" && strings.HasPrefix(t.first.Name, "week.send_") {
				c.add(1, "task %s fired the rule: %s", id, firing)
			}
		}
	}
	return c
}

// tally is what the server's API says.
func (r *rig) tally() tally {
	r.t.Helper()
	c := tally{}
	get := func(path string, out any) { r.rest("GET", "/projects/default"+path, nil, out) }
	outcomes := func(of string, succeeded, failed, retried int64) {
		c.add(succeeded, "%s: success", of)
		c.add(failed, "%s: failure", of)
		c.add(retried, "%s: retry", of)
	}
	var failures shape.Page[shape.Failure]
	r.look(&failures, "failures", "list")
	groups := map[string]string{}
	for _, g := range failures.Items {
		groups[g.ID] = g.TaskName + " " + g.ExceptionClass
		if c["group "+groups[g.ID]] > 0 {
			groups[g.ID] += " (a second group)"
		}
		c.add(g.Failures, "group %s", groups[g.ID])
	}
	for id, t := range r.tasks() {
		var related shape.TaskRelated
		get("/tasks/"+t.Engine+"/"+id+"/related", &related)
		c.add(1, "task %s is %s %s in %s: %s", id, t.Engine, t.Name, text(t.Queue), t.State)
		for _, a := range related.Attempts {
			c.add(1, "task %s attempt: %s on %s", id, a.State, text(a.WorkerName))
		}
		for _, retry := range related.Retries {
			c.add(1, "task %s retried as %s", id, text(retry.NewTaskID))
		}
		if related.FailureID != nil {
			c.add(1, "task %s group: %s", id, groups[*related.FailureID])
		}
		for mark, is := range map[string]bool{"lost": t.LostAt != nil, "expired": related.Expired != nil && *related.Expired,
			"has an uncertain number of attempts": related.AttemptsAmbiguous} {
			if is {
				c.add(1, "task %s %s", id, mark)
			}
		}
	}
	var counts shape.TaskCounts
	get("/task-counts", &counts)
	for state, n := range counts.States {
		c.add(n, "tasks %s", state)
	}
	var trend shape.Trend
	for _, by := range []string{"task", "queue", "worker"} {
		trend = shape.Trend{}
		if err := r.server.target().API(r.t.Context(), "GET", "/projects/default/trends", url.Values{"by": {by}, "limit": {"250"}}, nil, &trend); err != nil {
			r.t.Fatal(err)
		}
		for _, s := range trend.Series {
			outcomes("trend "+by+" "+s.Name, s.Succeeded, s.Failed, s.Retried)
		}
	}
	outcomes("trend total", trend.Total.Succeeded, trend.Total.Failed, trend.Total.Retried)
	var workers shape.Page[shape.Worker]
	r.look(&workers, "workers")
	for _, w := range workers.Items {
		outcomes("worker "+w.Name, w.Succeeded, w.Failed, w.Retried)
	}
	var runs shape.Page[shape.RuleRun]
	r.look(&runs, "rules", "runs", "--limit", "500")
	for _, run := range runs.Items {
		c.add(1, "task %s fired the rule: %s", text(run.Target), run.State)
	}
	return c
}

// retryCharges starts the same bulk retry once more, whether or not the last one has ended or anything is left to retry.
func (r *rig) retryCharges() (said string) {
	r.t.Helper()
	out, code, stderr := r.tryCLI("bulk-retries", "start", "--engine", "celery", "--name", "week.charge", "--rebuild", "--yes")
	if code != cli.ExitOK && code != cli.ExitNotFound {
		r.t.Fatalf("bulk retry: exit code %d: %s%s", code, stderr, out)
	}
	return stderr + string(out)
}

// awaitSameAsLog repeats the bulk retry until the application has done all its work and the server agrees with its log. lost is the
// task whose worker was killed, if any.
func (r *rig) awaitSameAsLog(when string, sent []string, lost string) {
	r.t.Helper()
	begun := time.Now()
	r.eventually("the server agrees with the application's log "+when, func() (bool, any) {
		said := r.retryCharges()
		log := r.weekLog()
		if open := log.unfinished(sent, lost); len(open) > 0 {
			return false, append(open, "the bulk retry says: "+said)
		}
		want, got := log.tally(lost), r.tally()
		all := maps.Clone(want)
		maps.Copy(all, got)
		var differences []string
		for _, statement := range slices.Sorted(maps.Keys(all)) {
			if want[statement] != got[statement] {
				differences = append(differences, fmt.Sprintf("%s: log %d, server %d", statement, want[statement], got[statement]))
			}
		}
		if len(differences) == 0 {
			r.t.Logf("%s: %d counts about %d tasks agree after %v", when, len(want), len(log), time.Since(begun).Round(time.Second))
		}
		return len(differences) == 0, differences
	})
}

// awaitListening waits until the agent of each worker has begun to listen to Celery's events for the nth time.
func (r *rig) awaitListening(n int, workers ...*daemon) {
	r.t.Helper()
	for _, d := range workers {
		r.eventually(eventsFlow, func() (bool, any) {
			content, _ := os.ReadFile(d.log)
			return bytes.Count(content, []byte(eventsFlow)) >= n, d.log
		})
	}
}
