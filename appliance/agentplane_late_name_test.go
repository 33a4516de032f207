package appliance_test

import (
	"cmp"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/agentclient"
)

// With Celery the process that sends a task tells its name and queue, and the worker tells its end. Either may be first.
func TestAFailureBeforeItsNameReachesEachRuleOnce(t *testing.T) {
	t.Parallel()
	event := func(kind, task string, second int, data string) agentclient.Event {
		return agentclient.Event{ID: uuid.New(), Kind: kind, Engine: "celery", TaskID: task,
			OccurredAt: epoch.Add(time.Duration(second) * time.Second), Data: data}
	}
	const sent, ended = `{"queue":"mail","task_name":"mail.send"}`, `{"exception":"SMTPError","task_name":%q,"worker":"w1"}`
	received, failed := event("task.received", "t1", 0, sent), event("task.failed", "t1", 0, fmt.Sprintf(ended, "<unknown:t1>"))
	named := event("task.failed", "t1", 0, fmt.Sprintf(ended, "mail.send"))
	type batch = []agentclient.Event
	const all = "any 1,by-name 1,by-queue 1,retry 1"
	for name, c := range map[string]struct {
		batches        []batch // each from a process of its own
		restart        bool    // before the last batch
		ignored        bool    // the group of mail.send
		runs, collects string
		group          string
	}{
		"in order":       {batches: []batch{{received}, {failed}}, group: "mail.send"},
		"in one batch":   {batches: []batch{{failed, received}}, group: "mail.send"},
		"later":          {batches: []batch{{failed}, {received}}, group: "unknown"},
		"over a restart": {batches: []batch{{failed}, {received}}, restart: true, group: "unknown"},
		"queue later":    {batches: []batch{{named}, {received}}, group: "mail.send"},
		"told again":     {batches: []batch{{failed}, {received, failed}, {received, event("task.received", "t1", 1, sent)}}, group: "unknown"},
		"heard twice": {batches: []batch{{failed}, {event("task.failed", "t1", 1, failed.Data)}, {received}},
			group: "unknown"},
		"ignored": {batches: []batch{{failed}, {received}}, ignored: true, runs: "any 1,retry 1", collects: "any 1", group: "unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := appliancetest.Start(t, frozen())
			m, processes := s.Mint("a"), 0
			report := func(events batch) {
				config := s.With(m, nil)
				processes++
				config.WorkerID = fmt.Sprint("process-", processes)
				send(t, dial(t, config), batchID(), agentclient.AppendEventBatch(nil, events))
			}
			if c.ignored {
				report(batch{event("task.failed", "t0", 0, named.Data)})
				var groups struct{ Items []struct{ ID string } }
				s.Do("GET", "/projects/default/failures", nil, http.StatusOK, &groups)
				s.Do("POST", "/projects/default/failures/"+groups.Items[0].ID+"/ignore", nil, http.StatusOK, nil)
			}
			rulesOnMail(t, s)
			for i, events := range c.batches {
				if c.restart && i == len(c.batches)-1 {
					s.Restart()
				}
				report(events)
			}
			for query, want := range map[string]string{
				`SELECT group_concat(rule_name || ' ' || n ORDER BY rule_name) FROM (SELECT rule_name, count(*) n FROM automation_runs GROUP BY 1)`: cmp.Or(c.runs, all),
				sqlCollectedByRule: cmp.Or(c.collects, "any 1,by-name 1"),
				`SELECT group_concat(task_name || ' ' || failures) FROM failure_groups WHERE state = 'open'`: c.group + " 1",
			} {
				if got := s.Text(query); got != want {
					t.Errorf("%s: %q, want %q", query, got, want)
				}
			}
		})
	}
}

// A failure is either still collected or in a message.
const sqlCollectedByRule = `SELECT group_concat(name || ' ' || n ORDER BY name) FROM (SELECT r.name,
(SELECT coalesce(sum(collected), 0) FROM notification_groups g WHERE g.rule_no = r.rule_no) +
(SELECT coalesce(sum(collected), 0) FROM notifications m WHERE m.rule_no = r.rule_no) n FROM notification_rules r) WHERE n > 0`

// rulesOnMail makes automation and notification rules that fit any task, those of mail by name or queue, and others.
func rulesOnMail(t *testing.T, s *appliancetest.Server) {
	var channel struct{ ID string }
	s.Do("POST", "/projects/default/notifications/channels", map[string]any{"name": "ops", "kind": "webhook",
		"settings": map[string]any{"url": newHook(t).URL}}, http.StatusCreated, &channel)
	for name, pattern := range map[string]string{"any": "*", "by-name": "mail.*", "other": "billing.*"} {
		s.Do("POST", "/projects/default/notifications/rules", map[string]any{"name": name, "trigger": "task_failed", "pattern": pattern,
			"channels": []string{channel.ID}}, http.StatusCreated, nil)
	}
	for name, rule := range map[string]map[string]any{"any": {}, "by-name": {"task": "mail.*"}, "by-queue": {"queue": "mail"},
		"other": {"queue": "billing"}} {
		rule["name"], rule["trigger"], rule["action"], rule["channels"] = name, "task_failed", "tell", []string{"ops"}
		s.Do("POST", "/projects/default/rules", rule, http.StatusCreated, nil)
	}
	s.Do("POST", "/projects/default/rules", map[string]any{"name": "retry", "trigger": "task_failed", "action": "retry", "task": "mail.*",
		"queue": "mail"}, http.StatusCreated, nil)
}
