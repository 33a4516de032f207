package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
)

func beatReport(s *appliancetest.Server, app string, rows ...string) string {
	return fmt.Sprintf(`{"version":1,"id":%q,"type":"beat","at":%d,"worker":"celerybeat@vm","pid":1,"app":%q,"schedules":[%s]}`,
		uuid.NewString(), s.Now().Unix(), app, strings.Join(rows, ","))
}

func TestBeatReportsItsScheduleWithoutAnAgent(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen(), configure(unlimited))
	broker := s.ListenToCelery().Control()
	startBeat(t, s, s.Mint("app"), "beat").report(beatRow("agents", ""))

	broker.Report(beatReport(s, "shop", beatRow("a", `,"kwargs":{"password":"hunter2"}`), beatRow("b", ""), beatRow("agents", `,"expression":"5"`)),
		beatReport(s, "blog", beatRow("c", "")))
	listed := listedSchedules(t, s, "a agents b c")
	if got := fmt.Sprint(string(listed["a"].Kwargs), listed["agents"].Expression); got != `{"password":"[REDACTED]"}10.0` {
		t.Errorf("listed %s", got)
	}

	broker.Report(strings.Replace(beatReport(s, "shop"), "[]", `"none"`, 1))
	listedSchedules(t, s, "a agents b c")
	broker.Report(beatReport(s, "shop", beatRow("a", "")))
	listedSchedules(t, s, "a agents c")
}

func TestADeadBeatIsNoticedWithoutAnAgent(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) {
		unlimited(c)
		c.Schedules.OverdueAfter = config.Duration(4 * time.Second)
	}))
	broker := s.ListenToCelery().Control()
	broker.Report(beatReport(s, "shop", beatRow("a", `,"args":[7]`)))
	broker.Publish("web@vm", "task-received", map[string]any{"uuid": "t", "name": "app.a", "args": "[7]", "kwargs": "{}"})
	await := func(what string, runs int64, isOverdue bool) {
		t.Helper()
		s.Pump(time.Second, what, func(wait <-chan time.Time) bool {
			<-wait
			a := listedSchedules(t, s, "a")["a"]
			return a.TotalRuns == runs && (a.OverdueSince != nil) == isOverdue
		})
	}
	await("the alert", 1, true)

	// Without control nobody would hear that the schedule has changed.
	s.Do("POST", "/projects/default/brokers", map[string]any{"control": false}, http.StatusOK, nil)
	await("the end of the alert", 1, false)
}
