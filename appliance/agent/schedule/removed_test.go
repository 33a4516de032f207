package schedule_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/secret"
	"signalbox/store"
)

// yearly is a row of Celery beat's report. The fields in more replace its own.
func yearly(name, more string) string {
	return fmt.Sprintf(`{"source_key":"static:%[1]s","name":"%[1]s","engine":"celery","task_name":"app.%[1]s","kind":"cron",
		"expression":"0 3 1 12 *","timezone":"UTC","args":[],"kwargs":{},"is_enabled":true,"source":"celery-beat:static"%[2]s}`, name, more)
}

func reportFor(name, region string) string {
	return yearly(name, `,"task_name":"app.report","args":["`+region+`"]`)
}

// removedBy has a new agent send these reports, and returns the names of the schedules whose removal needs attention.
func (r *rig) removedBy(reports [][]string) (names []string) {
	beat := agent.Peer{ProjectNo: r.project.No, ProjectID: r.project.ID, AgentID: uuid.New(), Worker: "beat"}
	r.update(func(tx *store.Tx) (err error) {
		beat.AgentNo, err = agent.InsertAgent(tx, agent.Agent{ID: beat.AgentID, ProjectNo: r.project.No, ProjectID: r.project.ID, Name: "beat",
			ProtocolVersion: "2", FrameworkAdapter: "unknown", State: agent.Unknown, Host: []byte("{}"), CreatedAt: start},
			secret.TokenHash([]byte("x"), "beat"))
		return err
	})
	for _, rows := range reports {
		r.clock.Advance(time.Second)
		r.update(func(tx *store.Tx) error { return r.sched.ApplyBeatReport(tx, beat, "["+strings.Join(rows, ",")+"]") })
	}
	r.update(func(tx *store.Tx) error {
		removed, err := schedule.ListUnexpectedlyRemoved(tx, r.project.No)
		for _, s := range removed {
			names = append(names, s.Name)
		}
		return err
	})
	return names
}

func TestOnlyAScheduleWhoseWorkHasStoppedCountsAsRemoved(t *testing.T) {
	t.Parallel()
	eu, us, renamed := reportFor("eu", "eu"), reportFor("us", "us"), reportFor("europe", "eu")
	evening := reportFor("evening", "eu")
	for name, tc := range map[string]struct {
		deploys [][]string
		want    string
	}{
		"renamed":                     {[][]string{{eu}, {renamed}}, ""},
		"renamed, other arguments":    {[][]string{{eu}, {us}}, ""},
		"renamed and rolled back":     {[][]string{{eu}, {renamed}, {eu}}, ""},
		"renamed and then removed":    {[][]string{{eu}, {renamed}, {}}, "europe"},
		"the new entry comes first":   {[][]string{{eu}, {eu, renamed}, {renamed}}, ""},
		"the new entry comes later":   {[][]string{{eu}, {}, {renamed}}, ""},
		"the new entry is disabled":   {[][]string{{eu}, {yearly("new", `,"task_name":"app.report","is_enabled":false`)}}, "eu"},
		"other times":                 {[][]string{{yearly("a", "")}, {yearly("a", `,"expression":"0 4 1 12 *"`)}}, ""},
		"two are merged":              {[][]string{{eu, evening}, {renamed}}, ""},
		"one of two for a task":       {[][]string{{eu, us}, {eu}}, "us"},
		"one of two times":            {[][]string{{eu, evening}, {eu}}, "evening"},
		"one of two comes back":       {[][]string{{eu, evening}, {}, {eu}}, "evening"},
		"one renamed and one removed": {[][]string{{eu, us}, {renamed}, {renamed, yearly("other", "")}}, "us"},
		"one of two with one name":    {[][]string{{yearly("a", ""), yearly("a", `,"source_key":"2"`)}, {yearly("a", "")}}, "a (2)"},
		"it has become unreadable":    {[][]string{{yearly("a", "")}, {yearly("a", `,"kind":"lunar"`)}}, "a"},
		"it was disabled":             {[][]string{{yearly("a", `,"is_enabled":false`)}, {}}, ""},
		"it runs once":                {[][]string{{yearly("a", `,"kind":"clocked","expression":"2026-12-01T00:00:00Z"`)}, {}}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if got := strings.Join(newRig(t).removedBy(tc.deploys), " "); got != tc.want {
				t.Errorf("removed: %q, want %q", got, tc.want)
			}
		})
	}
}
