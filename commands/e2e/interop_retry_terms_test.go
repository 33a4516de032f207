//go:build interop

package e2e

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestInteropARetryKeepsWhatTheSenderAskedFor(t *testing.T) {
	t.Parallel()
	const password = "Tr0ub4dor"
	r := newOrdersRig(t)
	r.says(cli.ExitOK, `"state":"listening"`, "brokers set --events --url %s", r.redisURL())

	order := newTask("app.charge", map[string]int{"amount": 20})
	login := newTask("app.add", "bob", password)
	login.Options = map[string]any{"argsrepr": "('bob', <hidden>)"}
	offer := newTask("app.once", "offer")
	offer.Options = map[string]any{"expires": 10}
	r.send(offer, order, login)
	r.awaitCelery([]celeryTask{offer, order, login})

	r.awaitOutput(`"state":"failure"`, "tasks show "+order.ID)
	r.eventually("the worker has reported that it keeps arguments", func() (bool, any) {
		r.drive(map[string]any{"op": "expire_reports"}, &struct{}{})
		var related shape.TaskRelated
		r.rest("GET", "/projects/default/tasks/celery/"+order.ID+"/related", nil, &related)
		return !related.ArgumentsAtRisk, related
	})
	r.says(cli.ExitOK, "completed", "tasks retry %s --wait", order.ID)
	r.eventually("the order is charged with the amount that was sent", func() (bool, any) {
		runs := r.runs()
		return runs["charged 2000"] == 2, runs
	})

	r.awaitOutput("1 task whose `expires` time has passed", "bulk-retries start --dry-run --name app.once")
	r.says(cli.ExitConflict, "`expires` time", "tasks retry %s", offer.ID)
	r.mentions("This task would run after the `expires` time", "tasks retry --rebuild "+offer.ID)

	r.awaitOutput("hidden", "tasks show "+login.ID)
	r.says(cli.ExitOK, "completed", "tasks retry %s --again --wait", login.ID)
	r.awaitOutput(`"total":2`, "tasks count --name app.add --state success")
	r.worker.stop()
	r.server.stop()
	database := testkit.Must(os.ReadFile(filepath.Join(r.server.dir, "signalbox.db")))
	if n := bytes.Count(database, []byte(password)) - bytes.Count(database, []byte("bob"+password)); n > 0 { // the latter is the result
		t.Errorf("the database has the hidden argument %d times", n)
	}
}
