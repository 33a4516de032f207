//go:build interop

package e2e

import (
	"reflect"
	"slices"
	"testing"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/commands/cli"
)

// The application's own log is the judge: what a task was given at its first run, it must be given at its retry.
func TestInteropAnExactRetryIsTheSameMessage(t *testing.T) {
	t.Parallel()
	anyPool := []string{"exception", "pickled", "mutated", "unchanged"}
	for _, c := range []struct {
		broker, pool string
		more         []string
	}{
		{"Redis", "prefork", []string{"soft", "hard", "killed"}},
		{"Redis with a prefix", "solo", nil},
		{"Redis", "gevent", []string{"hard"}},
		{"Redis with Django", "prefork", []string{"hard", "killed"}},
		{"Redis with an agent", "prefork", []string{"hard", "killed"}},
		{"RabbitMQ", "prefork", []string{"soft", "hard", "killed"}},
		{"RabbitMQ", "solo", nil},
		{"RabbitMQ", "gevent", []string{"hard"}},
	} {
		t.Run(c.broker+", "+c.pool, func(t *testing.T) {
			if c.broker != "Redis with a prefix" {
				needs.WholeSuite(t)
			}
			m := withModule(newBrokerRig(t), map[bool]string{false: "-module"}[c.broker == "Redis with an agent"])
			var flags string
			switch c.broker {
			case "RabbitMQ":
				m.useRabbitMQ()
				flags = "--queue orders"
			case "Redis with a prefix":
				m.env, flags = append(m.env, `INTEROP_OPTIONS={"global_keyprefix":"shop/"}`), "--key-prefix shop/"
			case "Redis with Django":
				m.writeFile("settings.py", "import signalbox_celery\nSECRET_KEY = 'test'\n")
				m.env = append(m.env, "DJANGO_SETTINGS_MODULE=settings")
			case "Redis with an agent":
				m.env = append(m.agentEnv(m.agent, "agent"), m.env...)
			}
			m.startPool(c.pool, "--task-events")
			m.says(cli.ExitOK, "listening", "brokers set --events --control --url %s %s", m.broker, flags)
			m.retriesExactly(slices.Concat(anyPool, c.more))
		})
	}
}

func (m *moduleRig) retriesExactly(cases []string) {
	awaitMessage := func(id string) { m.awaitOutput(`"exact_retry":true`, "tasks show "+id) }
	m.sendCases(append(cases, "member")...)
	for _, id := range cases {
		awaitMessage(id)
	}
	m.awaitOutput(`"retry_refusal"`, "tasks show member")

	m.server.stop()
	m.sendCases("stopped")
	m.awaitRuns(1, "stopped errback")
	m.server.start()
	awaitMessage("stopped")
	cases = append(cases, "stopped")

	m.writeFile("ran.fixed", "")
	m.says(cli.ExitConflict, "chord", "tasks retry celery:member --wait")
	failedRuns := map[string]int{}
	for _, id := range cases {
		failedRuns[id] = len(m.executions(id))
		m.says(cli.ExitOK, "completed", "tasks retry celery:%s --wait", id)
	}
	for _, id := range cases {
		m.awaitRuns(1, id+" finished")
		m.awaitOutput(`"state":"success"`, "tasks show "+id)
	}
	m.worker.stop()

	for _, id := range cases {
		runs := m.executions(id)
		if len(runs) != failedRuns[id]+1 || len(m.executions(id+" finished")) != 1 {
			m.t.Errorf("%s ran %d times after %d failed runs, and its chain finished %d times", id, len(runs), failedRuns[id],
				len(m.executions(id+" finished")))
		}
		original, retry := runs[0].Args[0].(map[string]any), runs[len(runs)-1].Args[0].(map[string]any)
		for field, want := range original {
			if !reflect.DeepEqual(retry[field], want) {
				m.t.Errorf("%s: the original had the %s %v, and its retry %v", id, field, want, retry[field])
			}
		}
	}
	m.expectNotStored("acme")
}

func TestInteropADeadBeatIsNoticedWithoutAnAgent(t *testing.T) {
	t.Parallel()
	m := withModule(newBrokerRig(t), "-module")
	m.server.stop()
	m.server.args = append(m.server.args, "--schedules-overdue-after=5s")
	m.server.start()
	m.startPool("solo", "--task-events")
	m.says(cli.ExitOK, "listening", "brokers set --events --control --url %s", m.broker)
	beat := m.startCelery("beat", "beat", "--schedule", m.dir+"/beat")
	m.awaitOutput(`"expression":"*/15 3,4 * * *"`, "schedules list")
	m.awaitOutput(`"status":"acked_success"`, "fires list --schedule often")
	beat.stop()
	m.awaitOutput("schedule often is overdue", "status")
	m.expectNotStored("hunter2")
}
