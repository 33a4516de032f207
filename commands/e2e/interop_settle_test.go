//go:build interop

package e2e

import (
	"testing"

	"signalbox/commands/cli"
)

func TestInteropSettleAndExpectWithEventsAlone(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	r.startRedis()
	r.says(cli.ExitOK, "listening", "brokers set --events --url %s", r.redisURL())
	env := []string{"INTEROP_BROKER=" + r.redisURL()}
	r.produce(env, `{"queue":"orders","task_id":"unknown-to-the-worker"}`)
	r.startPlainWorker(env, "plain", "-E", "--queues", "orders")
	r.awaitOutput("unknown-to-the-worker", "tasks list --undone")
	r.says(cli.ExitOK, `"settled":true`, "tasks settle unknown-to-the-worker")
	r.says(cli.ExitOK, `"items":[]`, "tasks list --undone --json")
	r.says(cli.ExitOK, `"items":[]`, "commands list --json")
	r.says(cli.ExitOK, "", "tasks settle --undo unknown-to-the-worker")
	r.says(cli.ExitOK, "not_done", "tasks list --undone --json")
	r.says(cli.ExitOK, "No recent celery task has the name nightly", "tasks expect nightly --every 1d")
	r.says(cli.ExitUsage, "--every", "tasks expect hourly --every often")
}
