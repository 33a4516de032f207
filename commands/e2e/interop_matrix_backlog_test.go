//go:build interop

package e2e

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/chat/chattest"
	"signalbox/transport/chat/matrix/matrixtest"
)

// TestInteropMatrixBacklog has Ada give and take back orders while the server is dead. The agents' own log is the judge.
func TestInteropMatrixBacklog(t *testing.T) {
	t.Parallel()
	const maxAge = 5 * time.Second
	r := newRunnerRig(t)
	r.register("hasty")
	synapse := matrixtest.Start(t, matrixtest.NoRateLimit)
	bot := synapse.Register(t, "signalbox")
	ada := synapse.Register(t, "ada").CreateRoom("Ops", bot.ID)
	r.api("POST", "/bridges", nil, map[string]string{"name": "team", "kind": "matrix", "url": synapse.URL, "token": bot.Token,
		"room_id": strings.TrimPrefix(r.room, "/rooms/"), "channel": ada.RoomID}, new(any))
	for agent, age := range map[string]time.Duration{"bot": time.Hour, "hasty": maxAge} {
		if out, err := r.server.cli("bridges", "allow", "team", agent); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		r.run(agent, `python3 -c 'import json, sys; print(json.load(sys.stdin)["message"]["body"])' >> heard && echo done`,
			"--conversation", "--input", "json", "--max-age", age.String())
		r.replies(r.say("@"+agent+" hello", ""), 1)
	}

	r.server.kill(0)
	expired := ada.Post("", "@hasty forbidden: too late")
	written := time.Now()
	corrected := ada.Post("", "@bot forbidden: drop table orders")
	deleted := ada.Post("", "@bot forbidden: deleted")
	stopped := ada.Post("", "@bot forbidden: stopped")
	for n := range 100 { // so that the corrections are on another page
		ada.Post("", fmt.Sprint("chatter ", n))
	}
	ada.InRoom("PUT", "/send/m.poll.start/1", matrixtest.Object{"m.poll": 7})
	ada.Edit(corrected, "@bot count the orders")
	ada.Delete(deleted)
	ada.Post(stopped, "!stop")
	last := ada.Post("", "@bot and the invoices")
	testkit.Eventually(t, "the first order has expired", func() bool { return time.Since(written) > maxAge })
	r.server.start()

	t.Cleanup(func() { t.Logf("the agents heard %q", r.file("heard")) })
	for thread, reply := range map[string]string{expired: "in time", corrected: "done", stopped: "was stopped by", last: "done"} {
		testkit.Eventually(t, "Ada reads "+reply, func() bool {
			return slices.ContainsFunc(ada.Messages(), func(m chattest.Message) bool { return m.ThreadID == thread && strings.Contains(m.Text, reply) })
		})
	}
	heard := r.file("heard")
	if strings.Contains(heard, "forbidden") || strings.Count(heard, "count the orders") != 1 {
		t.Error("an agent heard what was taken back")
	}
}
