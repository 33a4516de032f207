//go:build interop

package e2e

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
)

func TestInteropBrokerSentinel(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	startNode := func(name string, more ...string) (port string) {
		port = strconv.Itoa(testkit.FreePort(t))
		r.startDaemon(name, r.tools.redis, nil, append([]string{"--bind", "127.0.0.1", "--port", port, "--save", "", "--dir", r.dir,
			"--dbfilename", name + ".rdb", "--requirepass", "s3cret", "--masterauth", "s3cret", "--repl-diskless-sync-delay", "0"}, more...)...)
		r.awaitPort("127.0.0.1:" + port)
		return port
	}
	first := startNode("first")
	second := startNode("second", "--replicaof", "127.0.0.1", first)
	port, down := testkit.FreePort(t), testkit.FreePort(t)
	r.startDaemon("sentinel", r.tools.redis, nil, r.writeFile("sentinel.conf", fmt.Sprintf(
		"bind 127.0.0.1\nport %d\nrequirepass guard3d\nsentinel monitor shop 127.0.0.1 %s 1\nsentinel auth-pass shop s3cret\n", port, first)),
		"--sentinel")
	address := fmt.Sprint("127.0.0.1:", port)
	r.awaitPort(address)
	sentinel := testkit.Must(redis.Dial("tcp", address, redis.DialPassword("guard3d")))
	defer sentinel.Close()

	url := "sentinel://:s3cret@" + address + "/1"
	app := []string{"INTEROP_BROKER=" + url, `INTEROP_OPTIONS={"master_name":"shop","sentinel_kwargs":{"password":"guard3d"}}`}
	r.produce(app, `{"queue":"mail"}`, `{"queue":"mail"}`)
	r.says(cli.ExitFailed, "sentinel_password", "brokers set --url %s", url)
	r.says(cli.ExitFailed, "no master with", "brokers set --url %s?sentinel_password=guard3d&master_name=typo", url)
	r.says(cli.ExitFailed, "has a master that requires a password", "brokers set --url sentinel://%s?sentinel_password=guard3d", address)
	r.says(cli.ExitOK, "listening", "brokers set --events --url sentinel://127.0.0.1:%d;%s?sentinel_password=guard3d", down, url)
	r.awaitQueues("celery", "mail 2 0 0 -")

	// The old master stays up with the old count, as one does that is cut off from the Sentinels.
	replica := testkit.Must(redis.Dial("tcp", "127.0.0.1:"+second, redis.DialPassword("s3cret"), redis.DialDatabase(1)))
	defer replica.Close()
	r.eventually("the replica has the tasks", func() (bool, any) {
		n, err := redis.Int(replica.Do("LLEN", "mail"))
		return n == 2, err
	})
	testkit.Must(sentinel.Do("SENTINEL", "REMOVE", "shop"))
	testkit.Must(replica.Do("REPLICAOF", "NO", "ONE"))
	testkit.Must(sentinel.Do("SENTINEL", "MONITOR", "shop", "127.0.0.1", second, 1))
	testkit.Must(sentinel.Do("SENTINEL", "SET", "shop", "auth-pass", "s3cret"))
	r.produce(app, `{"queue":"mail"}`)
	r.awaitOutput(`"pending_count":3`, "queues") // without a request to read it, which would connect anew
	r.awaitOutput("the broker has a new master", "brokers show")
	r.startPlainWorker(app, "plain")
	r.awaitWorkers("heartbeats online")
	r.says(cli.ExitOK, "listening", "brokers set --control")
	r.says(cli.ExitOK, "pool will grow", "commands issue pool-resize --worker plain@vm --grow 1 --wait")
	r.expectNotStored("s3cret", "guard3d")
}

func TestInteropCelery53OnSentinel(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	master := r.startRedisOnPort()
	admin := testkit.Must(redis.DialURL(master))
	defer admin.Close()
	testkit.Must(admin.Do("ACL", redis.Args{"SETUSER"}.AddFlat(manualCommand(t, "redis-cli ACL SETUSER"))...))
	port, masterPort := testkit.FreePort(t), strings.TrimSuffix(strings.TrimPrefix(master, "redis://127.0.0.1:"), "/0")
	r.startDaemon("sentinel", r.tools.redis, nil, r.writeFile("sentinel.conf",
		fmt.Sprintf("bind 127.0.0.1\nport %d\nsentinel monitor shop 127.0.0.1 %s 1\n", port, masterPort)), "--sentinel")
	address := fmt.Sprint("127.0.0.1:", port)
	r.awaitPort(address)

	r.says(cli.ExitOK, "listening", "brokers set --events --url sentinel://signalbox:PASSWORD@%s/0", address)
	r.awaitOutput("/{db}.celeryev/*", "brokers show")
	testkit.Must(admin.Do("ACL", "SETUSER", "signalbox", "&/{db}.celeryev/*"))
	r.says(cli.ExitOK, `"problem":null`, "brokers set")

	// A newer Celery that publishes on both channels is read once.
	broker := "INTEROP_BROKER=sentinel://" + address + "/0"
	both := r.startPlainWorker([]string{broker, `INTEROP_OPTIONS={"master_name":"shop","sentinel_fanout_compat":true}`}, "both")
	r.awaitWorkers("heartbeats online")
	both.stop()
	r.awaitWorkers("heartbeats offline shutdown")
	r.says(cli.ExitOK, `"problem":null`, "brokers show")

	r.tools.python = testkit.Must(virtualEnvironment(filepath.Join(r.tools.source, "requirements-celery53.txt")))
	env := []string{broker, `INTEROP_OPTIONS={"master_name":"shop"}`}
	r.startPlainWorker(env, "old", "-E", "--queues", "orders")
	r.showsOddValues(env)
	r.awaitWorkers("heartbeats offline shutdown", "heartbeats online")
	r.awaitOutput("one channel for all databases", "brokers show")
}
