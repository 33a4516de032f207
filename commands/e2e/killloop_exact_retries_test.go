package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strconv"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
)

// TestKillLoopExactRetry kills the real binary while it takes reports from a real Redis, and while it retries them. Redis judges: no
// report is left or lost, no task is queued twice, and one that is not queued is unconfirmed.
func TestKillLoopExactRetry(t *testing.T) {
	kills := min(fewerKills(t), maxRetryKills)
	const tasks = 1000
	url, broker := startRedisForKills(t)
	length := func(command, key string) int { return testkit.Must(redis.Int(broker.Do(command, key))) }
	p := newProcess(t, buildBinary(t))
	p.args = []string{"--agent-rate-limits=false", "--agent-command-timeout=3s", "--agent-command-timeout-sweep=1s",
		"--agent-redispatch-min-interval=1s", "--agent-redispatch-window=2s"}
	p.start()
	testkit.Must(p.cli("brokers", "set", "--control", "--url", url))

	for n := range kills {
		for i := n * tasks / kills; i < (n+1)*tasks/kills; i++ {
			report := fmt.Sprintf(`{"version":1,"id":"r-%d","type":"failure","at":%d,"worker":"w@vm","task_id":"t-%[1]d","name":"tasks.broken",
"args":"(%[1]d,)","kwargs":"{}","exception":"ValueError()","queue":"mail","first":true,"message":{"body":"","headers":{"id":"t-%[1]d"}}}`, i, time.Now().Unix())
			for range 1 + i%2 { // a worker sends a report again if it has not heard the broker's reply
				testkit.NoError(t, broker.Send("XADD", "signalbox.reports", "*", "report", report))
			}
		}
		testkit.Must(broker.Do(""))
		p.kill(rand.N(60 * time.Millisecond))
		p.start()
	}
	testkit.Eventually(t, "all reports are taken", func() bool { return length("XLEN", "signalbox.reports") == 0 })
	var groups struct{ Items []struct{ Failures int } }
	testkit.NoError(t, json.Unmarshal(testkit.Must(p.cli("failures", "list")), &groups))
	if len(groups.Items) != 1 || groups.Items[0].Failures != tasks {
		t.Fatalf("failures: %+v, want %d", groups.Items, tasks)
	}

	b, _ := readBulkRetry(testkit.Must(p.cli("bulk-retries", "start", "--name", "tasks.broken", "--yes")))
	for n := range kills {
		testkit.Within(time.Minute, func() bool { return length("LLEN", "mail") >= n*tasks/(kills+1) })
		p.kill(rand.N(30 * time.Millisecond))
		p.start()
	}
	b = p.awaitBulkRetry(b.ID)
	queued := map[string]int{}
	for _, text := range testkit.Must(redis.ByteSlices(broker.Do("LRANGE", "mail", 0, -1))) {
		var message struct{ Headers struct{ ID string } }
		testkit.NoError(t, json.Unmarshal(text, &message))
		queued[message.Headers.ID]++
	}
	var shown struct{ Items []shape.BulkTask }
	testkit.NoError(t, json.Unmarshal(testkit.Must(p.cli("bulk-retries", "show", b.ID, "--tasks", "--limit", strconv.Itoa(tasks))), &shown))
	p.stop()
	if len(shown.Items) != tasks {
		t.Fatalf("the bulk retry has %d tasks", len(shown.Items))
	}
	for _, task := range shown.Items {
		if n := queued[task.TaskID]; n > 1 || n == 0 && !task.Unconfirmed || task.Status != "completed" && !task.Unconfirmed {
			t.Errorf("queued %d times: %+v", n, task)
		}
	}
	t.Logf("%d kills: %d tasks queued once, %d confirmed, %d unconfirmed", 2*kills, len(queued), b.Completed, tasks-b.Completed)
}

func startRedisForKills(t *testing.T) (url string, conn redis.Conn) {
	t.Helper()
	program, err := exec.LookPath("redis-server")
	if err != nil {
		t.Skip("needs redis-server")
	}
	port := strconv.Itoa(testkit.FreePort(t))
	server := exec.CommandContext(t.Context(), program, "--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", t.TempDir())
	testkit.NoError(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() })
	url = "redis://127.0.0.1:" + port + "/0"
	testkit.Eventually(t, "Redis listens", func() bool {
		conn, err = redis.DialURL(url)
		return err == nil
	})
	t.Cleanup(func() { conn.Close() })
	return url, conn
}
