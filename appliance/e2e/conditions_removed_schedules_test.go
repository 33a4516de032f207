package e2e

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/commands/cli"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

// deployRig has an agent in Celery beat, whose process each deploy replaces.
type deployRig struct {
	*conditionRig
	agent   *appliancetest.Minted
	beat    *beatProcess
	deploys int
}

func startDeploys(r *conditionRig) *deployRig {
	r.start(func(c *config.Config) {
		c.Agent.WSIdleTimeout = config.Duration(time.Hour)
		c.Agent.OfflineAlertGrace = config.Duration(24 * time.Hour)
	})
	r.step = 30 * time.Second
	return &deployRig{conditionRig: r, agent: r.Mint("beat")}
}

func newDeployRig(t *testing.T) *deployRig {
	return startDeploys(&conditionRig{t: t, row: condition.ScheduleRemoved})
}

// deploy connects only for the report, since no connection outlasts a restart or a jump of the clock.
func (r *deployRig) deploy(rows ...string) {
	r.t.Helper()
	r.deploys++
	r.beat = startBeat(r.t, r.Server, r.agent, fmt.Sprint("beat-", r.deploys))
	r.beat.report(rows...)
	r.Disconnect(r.beat.ws)
}

// yearly is never overdue in a test.
func yearly(name, more string) string {
	return beatRow(name, `,"kind":"cron","expression":"0 3 1 12 *"`+more)
}

func reportFor(name, region string) string {
	return yearly(name, `,"task_name":"app.report","args":["`+region+`"]`)
}

func (r *deployRig) wantRemoved(want string) {
	r.t.Helper()
	r.pass(0)
	var list struct {
		Items []struct{ Condition, Name string }
	}
	r.Do("GET", "/attention", nil, http.StatusOK, &list)
	var names []string
	for _, c := range list.Items {
		if c.Condition == r.row.Name {
			names = append(names, c.Name)
		}
	}
	slices.Sort(names)
	if got := strings.Join(names, " "); got != want {
		r.t.Fatalf("listed as removed: %q, want %q", got, want)
	}
}

func removedSchedule(c *conditionRig) func() {
	r := startDeploys(c)
	one, two := yearly("one", ""), yearly("two", "")
	r.deploy(one, two)
	r.deploy(two)
	r.second = func() func() {
		r.deploy()
		return func() { r.deploy(one, two) }
	}
	return func() { r.deploy(one) }
}

func TestSchedulesThatADeployDropsAreOneMessageAndKeepTheirRuns(t *testing.T) {
	t.Parallel()
	r := newDeployRig(t)
	all := []string{yearly("backup", ""), yearly("billing", ""), yearly("stays", "")}
	r.deploy(all...)
	at := periodicAt + "/" + listedSchedules(t, r.Server, "backup billing stays")["billing"].ID
	worker := dial(t, r.With(r.Mint("worker"), nil))
	sendEvent(t, worker, r.event("celery", "task.received", uuid.NewString(), `{"task_name":"app.billing","args":[],"kwargs":{}}`))
	runs := func() int {
		var list []struct{}
		r.Do("GET", at+"/fires", nil, http.StatusOK, &list)
		return len(list)
	}
	r.until("the run", func() bool { return runs() == 1 })

	r.deploy(all[2])
	const opened = `opened 2 schedules have disappeared from their scheduler: (backup, billing|billing, backup).*`
	r.wantTitles(opened)
	listedSchedules(t, r.Server, "stays")
	r.Do("GET", at, nil, http.StatusNotFound, nil)
	r.Restart()
	r.wantRemoved("backup billing")

	r.deploy(all...)
	r.wantTitles(opened, "recovered .*")
	r.wantRemoved("")
	if runs() != 1 {
		t.Error("the run is gone")
	}
}

func TestARestartThatReportsAScheduleAgainSendsNoMessage(t *testing.T) {
	t.Parallel()
	r := newDeployRig(t)
	r.deploy(yearly("nightly", ""))
	r.deploy() // the web server is back first, and only beat knows the entry
	r.pass(r.step)
	r.pass(3 * time.Minute)
	r.pass(r.step)
	r.deploy(yearly("nightly", ""))
	r.pass(10 * time.Minute)
	r.wantTitles()
}

func TestADeployThatRenamesOneScheduleAndDropsAnotherListsOnlyTheOther(t *testing.T) {
	t.Parallel()
	r := newDeployRig(t)
	r.deploy(reportFor("eu", "eu"), reportFor("us", "us"))
	r.deploy(reportFor("europe", "eu"))
	r.wantRemoved("us")
}

func TestAScheduleThatMovesToSignalboxIsNotRemoved(t *testing.T) {
	t.Parallel()
	r := newDeployRig(t)
	move := func(name string) {
		r.create("/schedules", map[string]any{"name": name, "engine": "celery", "kind": "cron", "expression": "0 3 1 12 *", "task_name": "app." + name})
	}
	r.deploy(yearly("before", ""), yearly("after", ""))
	move("before")
	r.pass(time.Hour)
	r.deploy(yearly("before", ""), yearly("after", ""))
	r.deploy()
	r.wantRemoved("after")
	move("after")
	r.wantRemoved("")
}

func TestAScheduleThatAUserRemovesThroughSignalboxIsNotReported(t *testing.T) {
	t.Parallel()
	r := newDeployRig(t)
	beat := &beatProcess{t: t, s: r.Server, ws: dial(t, r.With(r.agent, func(c *agentclient.Config) {
		c.Schedulers = []string{"celery-beat"}
		c.Capabilities = map[string][]string{"celery-beat": {"list", "delete", "external_schedule_stable_snapshot_v1"}}
	}))}
	must(t, beat.ws.SendJSON(agentwire.TypeHeartbeat, batchID(), agentclient.Heartbeat))
	beat.awaitActivation()
	remove := func(name string) (succeed func()) {
		r.Do("POST", "/projects/default/commands", map[string]any{"agent_id": r.agent.ID, "action": "schedule.delete",
			"payload": map[string]any{"scheduler": "celery-beat", "schedule_id": name}}, http.StatusAccepted, nil)
		id := command(t, beat.ws).ID
		return func() {
			must(t, beat.ws.SendJSON(agentwire.TypeCommandResult, id, agentclient.ResultPayload(true, `{}`, "")))
		}
	}
	a, b := yearly("a", ""), yearly("b", "")
	beat.report(a, b, yearly("forgotten", ""))
	r.Do("DELETE", periodicAt+"/"+listedSchedules(t, r.Server, "a b forgotten")["forgotten"].ID+"?forget=true", nil, http.StatusNoContent, nil)

	succeed := remove("a")
	beat.report(b) // the report overtakes the result
	r.wantRemoved("a")
	succeed()
	r.awaitListed(false)

	remove("b")()
	beat.awaitActivation()
	beat.report()
	r.wantRemoved("")
}

func TestARemovedScheduleIsDismissedByTheCommandInItsMessage(t *testing.T) {
	t.Parallel()
	r := newDeployRig(t)
	r.deploy(yearly("nightly", ""))
	r.deploy()
	const opened = "opened schedule nightly has disappeared from celery-beat.*"
	text := r.wantTitles(opened)[0].text
	if code, output := r.typed("signalbox schedules delete other --forget", ""); code == cli.ExitOK {
		t.Fatalf("another name has deleted it: %s", output)
	}
	_, line, _ := strings.Cut(text, "signalbox schedules delete")
	line, _, _ = strings.Cut(line, "\n")
	if code, output := r.typed("signalbox schedules delete"+strings.TrimRight(line, "`"), ""); code != cli.ExitOK {
		t.Fatalf("the command exits with %d: %s", code, output)
	}
	r.wantRemoved("")
	r.wantTitles(opened, "removed .*")
}

func TestARemovedScheduleIsForgottenAfterAWeek(t *testing.T) {
	t.Parallel()
	r := newDeployRig(t)
	r.deploy(yearly("nightly", ""))
	r.deploy()
	r.awaitOpen(r.all, 1)
	r.pass(6 * 24 * time.Hour)
	r.wantRemoved("nightly")
	r.pass(24 * time.Hour)
	r.wantRemoved("")
	r.step = 10 * time.Minute
	r.until("the purge", func() bool { return r.Count(`SELECT count(*) FROM schedules`) == 0 })
	r.awaitEnd()
	if n := r.collected("all", "closed") + r.collected("all", "resolved"); n != 0 {
		t.Errorf("%d messages about the end", n)
	}
}
