//go:build interop

package e2e

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/gomodule/redigo/redis"
	amqp "github.com/rabbitmq/amqp091-go"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// newBrokerRig starts a server that raises an alert at a broker's first failure, and no broker or worker yet.
func newBrokerRig(t *testing.T) *rig {
	r := &rig{t: t, transport: overWS, tools: findTools(t), dir: appliancetest.ShortDir(t)}
	r.server = newProcess(t, r.tools.binary)
	r.server.args = append(r.server.args, "--agent-offline-alert-grace=0s")
	r.server.start()
	r.agent = r.mint(agentName)
	return r
}

func (r *rig) produce(env []string, tasks ...string) {
	r.t.Helper()
	out, err := runProgram(r.t.Context(), append(r.pythonEnv(), env...), r.tools.python, filepath.Join(r.tools.source, "brokers.py"),
		"["+strings.Join(tasks, ",")+"]")
	if err != nil {
		r.t.Fatalf("%v: %s", err, out)
	}
}

// consume starts a worker with one process, which holds its first task for ever, and returns what kills it.
func (r *rig) consume(env []string, queue string, flags ...string) (kill func()) {
	args := []string{"-A", "brokers", "worker", "--concurrency", "1", "--hostname", "w1@test", "--queues", queue, "--without-mingle", "--without-gossip"}
	d := r.startDaemon("worker", filepath.Join(filepath.Dir(r.tools.python), "celery"), append(r.agentEnv(r.agent, "agent"), env...),
		append(args, flags...)...)
	kill = func() {
		_ = syscall.Kill(-d.cmd.Process.Pid, syscall.SIGKILL)
		<-d.done
	}
	r.t.Cleanup(kill)
	return kill
}

// awaitQueues has the brokers read until the queues are as wanted: waiting, reserved, scheduled and consumers, with - for unknown.
func (r *rig) awaitQueues(engine, want string) {
	r.t.Helper()
	r.eventually("the queues are "+want, func() (bool, any) {
		r.tryCLI("brokers", "set", "--engine", engine)
		var queues shape.Page[shape.Queue]
		r.look(&queues, "queues", "--engine", engine)
		var rows []string
		for _, q := range queues.Items {
			for _, n := range []*int64{q.PendingCount, q.ReservedCount, q.ScheduledCount, q.ConsumerCount} {
				if q.Name += " "; n == nil {
					q.Name += "-"
				} else {
					q.Name += strconv.FormatInt(*n, 10)
				}
			}
			rows = append(rows, q.Name)
		}
		return strings.Join(rows, ", ") == want, rows
	})
}

func (r *rig) expectNotStored(texts ...string) {
	r.t.Helper()
	files := append(testkit.Must(filepath.Glob(filepath.Join(r.server.dir, "*.db*"))), r.server.log.Name())
	for _, file := range files {
		content, _ := os.ReadFile(file)
		for _, text := range texts {
			if len(files) < 2 || strings.Contains(string(content), text) {
				r.t.Errorf("%s of %v holds %s", file, files, text)
			}
		}
	}
}

func TestInteropBrokerRedis(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	cert, key := r.newCertificate()
	socket, port := filepath.Join(r.dir, "redis.sock"), strconv.Itoa(testkit.FreePort(t))
	server := r.startDaemon("redis", r.tools.redis, nil, "--port", "0", "--unixsocket", socket, "--save", "", "--dir", r.dir,
		"--bind", "127.0.0.1", "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no",
		"--user", "reader", "on", ">s3cret/%", "~*", "+@read", "+select")
	var admin redis.Conn
	r.eventually("redis listens", func() (_ bool, err any) {
		admin, err = redis.Dial("unix", socket)
		return err == nil, err
	})
	defer admin.Close()
	plain := []string{"INTEROP_BROKER=redis+socket://" + socket + "?virtual_host=1"}
	prefixed := append(plain[:1:1], `INTEROP_OPTIONS={"global_keyprefix":"shop:","sep":":","priority_steps":[0,1,2,3,4,5,6,7,8,9]}`)
	r.produce(plain, `{"queue":"default"}`, `{"queue":"default","priority":4}`, `{"queue":"default","priority":9}`)
	r.produce(prefixed, `{"queue":"mail","countdown":3600,"task_id":"later"}`, `{"queue":"mail"}`, `{"queue":"mail","priority":1}`,
		`{"queue":"mail","priority":2}`, `{"queue":"mail","priority":5}`, `{"queue":"mail","priority":9}`, `{"queue":"pdf","priority":7}`)
	if out, err := runProgram(t.Context(), r.pythonEnv(), r.tools.python, "-c", `import datetime, redis, rq
q = rq.Queue(connection=redis.Redis(unix_socket_path="`+socket+`", db=1))
q.enqueue("os.getpid"), q.enqueue_in(datetime.timedelta(hours=1), "os.getpid")`); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	url := "rediss://reader:s3cret%2F%@127.0.0.1:" + port + "/1"
	r.says(cli.ExitFailed, "not trusted: give its CA with --ca-file; ssl_cert_reqs=none", "brokers set --url %s", url)
	r.says(cli.ExitFailed, "begin the URL with rediss://", "brokers set --url %s", strings.Replace(url, "rediss", "redis", 1))
	otherName := strings.Replace(url, "127.0.0.1", "localhost", 1)
	r.says(cli.ExitFailed, "ssl_check_hostname=false", "brokers set --ca-file %s --url %s", r.caFile, otherName)
	otherName += "?ssl_cert_reqs=required&ssl_ca_certs=ca.pem&ssl_check_hostname=false"
	r.says(cli.ExitFailed, "not trusted", "brokers set --url %s", otherName)
	r.says(cli.ExitOK, "connected", "brokers set --ca-file %s --url %s", r.caFile, otherName)
	r.says(cli.ExitOK, "Any certificate is accepted", "brokers set --url %s?ssl_cert_reqs=CERT_NONE", url)
	r.says(cli.ExitFailed, "refuses the user name or password", "brokers set --ca-file %s --url %s", r.caFile, strings.Replace(url, "s3", "", 1))
	r.says(cli.ExitOK, "No Celery queue was found", "brokers set --ca-file %s --key-prefix typo --url-file %s", r.caFile,
		r.writeFile("url", `CELERY_BROKER_URL = "`+url+"\"\n"))
	r.says(cli.ExitOK, "connected", "brokers set --key-prefix=")
	r.says(cli.ExitOK, "connected", "brokers set --engine rq --url unix://reader:s3cret/%%@%s?db=1", socket)
	r.awaitQueues("celery", "default 3 0 0 -")
	r.awaitQueues("rq", "default 1 - 1 -")
	r.says(cli.ExitOK, "connected", "brokers set --key-prefix shop:")
	r.awaitQueues("celery", "default - - - -, mail 6 0 0 -, pdf 1 0 0 -")
	r.expectNotStored("s3cret", "body-of-a-message")

	// The worker runs one task, prefetches two and keeps the one with a countdown.
	kill := r.consume(prefixed, "mail")
	r.awaitQueues("celery", "default - - - -, mail 2 2 1 -, pdf 1 0 0 -")
	r.awaitOutput("queue mail had 2 waiting, 2 reserved by workers, 1 not due yet", "tasks explain later")
	for _, entry := range testkit.Must(redis.Values(admin.Do("ACL", "LOG"))) {
		// The wrong password above, and INFO, without which this user must get by.
		if text := fmt.Sprintf("%s", entry); !strings.Contains(text, "reason auth") && !strings.Contains(text, "object info") {
			t.Errorf("Redis has denied a command: %s", text)
		}
	}

	// The agent notices too, although its broker_connected stays true.
	r.says(cli.ExitOK, "deleted", "brokers remove rq --yes")
	server.stop()
	r.awaitOutput("the celery broker is unreachable", "status") // without a request to read it
	r.awaitQueues("celery", "default - - - -, mail - - - -, pdf - - - -")
	r.awaitOutput("agent "+agentName+" gets no response through its broker", "brokers show")
	kill()
	r.expectNotStored("s3cret")
}

func (r *rig) writeFile(name, content string) string {
	path := filepath.Join(r.dir, name)
	testkit.NoError(r.t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

// startRabbitMQ starts Debian's build with its own epmd, all on loopback. The user reader has no permission on any queue, and
// listener and controller have those that the manual gives for Celery's events and for control. The latter may purge the queue unread.
func (r *rig) startRabbitMQ() (server *daemon, address string) {
	const program = "/usr/lib/rabbitmq/bin/rabbitmq-server" // the one in /usr/sbin switches to the service's user and files
	if _, err := os.Stat(program); err != nil {
		r.t.Fatalf("install rabbitmq-server: %v", err)
	}
	address, epmd := fmt.Sprint("127.0.0.1:", testkit.FreePort(r.t)), strconv.Itoa(testkit.FreePort(r.t))
	env := []string{"PATH=" + os.Getenv("PATH"), "HOME=" + r.dir, "LANG=C.UTF-8", "ERL_EPMD_ADDRESS=127.0.0.1", "ERL_EPMD_PORT=" + epmd,
		// These reach RabbitMQ's helper nodes too. Erlang's busy waiting makes a start take minutes on a loaded machine.
		"ERL_FLAGS=+S 1:1 +SDcpu 1:1 +SDio 1 +sbwt none +sbwtdcpu none +sbwtdio none -kernel inet_dist_use_interface {127,0,0,1}"}
	r.startDaemon("epmd", "epmd", env)
	r.awaitPort("127.0.0.1:" + epmd) // or RabbitMQ would start one that outlives the test
	granted := manualCommand(r.t, "rabbitmqctl set_permissions -p VHOST signalbox")
	listener := fmt.Sprintf(`{"user":"listener","vhost":"shop","configure":%q,"write":%q,"read":%q}`, granted[0], granted[1], granted[2])
	granted = manualCommands(r.t, "rabbitmqctl set_permissions -p VHOST signalbox")[0]
	controller := fmt.Sprintf(`{"user":"controller","vhost":"shop","configure":%q,"write":%q,"read":%q}`, granted[0], granted[1], granted[2]+"|^unread$")
	definitions := r.writeFile("definitions.json", `{"vhosts":[{"name":"shop"}],
		"users":[{"name":"app","password":"app","tags":""},{"name":"reader","password":"s3cret","tags":""},
			{"name":"listener","password":"s3cret","tags":""},{"name":"controller","password":"s3cret","tags":""}],
		"permissions":[{"user":"app","vhost":"shop","configure":".*","write":".*","read":".*"},
			{"user":"reader","vhost":"shop","configure":"^$","write":"^$","read":"^$"}, `+listener+`, `+controller+`]}`)
	server = r.startDaemon("rabbitmq", program, append(env, "RABBITMQ_NODENAME=test@localhost", "RABBITMQ_LOGS=-",
		"RABBITMQ_DIST_PORT="+strconv.Itoa(testkit.FreePort(r.t)), "RABBITMQ_MNESIA_BASE="+r.dir, "RABBITMQ_LOG_BASE="+r.dir,
		"RABBITMQ_CONF_ENV_FILE="+r.writeFile("env.conf", ""), "RABBITMQ_ENABLED_PLUGINS_FILE="+r.writeFile("plugins", "[]."),
		"RABBITMQ_CONFIG_FILE="+r.writeFile("rabbitmq.conf", "listeners.tcp.1 = "+address+"\nload_definitions = "+definitions+"\n"),
		"RABBITMQ_SCHEDULER_BIND_TYPE=u"))
	r.awaitPort(address)
	return server, address
}

// rabbitmqctl manages the server of startRabbitMQ.
func rabbitmqctl(t *testing.T, server *daemon, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "/usr/lib/rabbitmq/bin/rabbitmqctl", args...)
	cmd.Env = server.cmd.Env
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("rabbitmqctl %v: %v: %s", args, err, out)
	}
}

func (r *rig) awaitPort(address string) {
	r.within(5*patience, address+" is open", func() (bool, any) {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil, err
	})
}

func TestInteropBrokerCountsWhatIsKeptElsewhere(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	r.startRedis()
	r.says(cli.ExitUsage, "lists several Redis servers", "brokers set --url %[1]s;%[1]s2", r.redisURL())

	python := func(program string) {
		if out, err := runProgram(t.Context(), r.pythonEnv(), r.tools.python, "-c", program, filepath.Join(r.dir, "redis.sock")); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	python(`import sys, redis, rq, rq.rate_limit
mail, pdf = (rq.Queue(name, connection=redis.Redis(unix_socket_path=sys.argv[1])) for name in ("mail", "pdf"))
jobs = [mail.enqueue("os.getpid", rate_limit=rq.rate_limit.RateLimit("smtp", concurrency=1)) for _ in range(500)]
pdf.enqueue("os.getpid"), pdf.enqueue("os.getpid", depends_on=jobs[0]), pdf.enqueue("os.getpid", depends_on=jobs[1])`)
	r.says(cli.ExitOK, "connected", "brokers set --engine rq --url %s", r.redisURL())
	r.awaitQueues("rq", "mail 500 - 0 -, pdf 3 - 0 -")

	// A worker of an application with a key prefix says nothing about one without.
	broker := "INTEROP_BROKER=" + r.redisURL()
	prefixed := []string{broker, `INTEROP_OPTIONS={"global_keyprefix":"shop:"}`}
	custom := []string{broker, `INTEROP_OPTIONS={"unacked_key":"taken","unacked_index_key":"taken_index"}`}
	r.produce(prefixed, `{"queue":"mail","countdown":3600}`)
	r.produce(custom, `{"queue":"mail","countdown":3600}`)
	kill := r.consume(prefixed, "mail")
	r.says(cli.ExitOK, "connected", "brokers set --key-prefix shop: --url %s", r.redisURL())
	r.awaitQueues("celery", "mail 0 0 1 -")
	kill()
	r.says(cli.ExitOK, "connected", "brokers set --key-prefix=")
	r.awaitQueues("celery", "mail 1 0 0 -")
	r.consume(custom, "mail")
	r.awaitQueues("celery", "mail 0 - - -")
	r.says(cli.ExitOK, "sets unacked_key", "brokers show")
}

func TestInteropBrokerRabbitMQ(t *testing.T) {
	t.Parallel()
	r := newBrokerRig(t)
	server, address := r.startRabbitMQ()
	app := []string{"INTEROP_BROKER=pyamqp://app:app@" + address + "/shop"}
	r.produce(app, `{"queue":"mail"}`, `{"queue":"mail"}`, `{"queue":"mail"}`, `{"queue":"mail"}`, `{"queue":"mail"}`, `{"queue":"pdf"}`)

	url := "pyamqp://reader:s3cret@" + address
	r.says(cli.ExitFailed, "refuses the user name or password", "brokers set --url %s/shop", strings.Replace(url, "s3", "", 1))
	r.says(cli.ExitFailed, "no such virtual host", "brokers set --url %s//", url)
	r.says(cli.ExitOK, "AMQP cannot list them", "brokers set --url %s/typo;%[1]s/shop", url)
	r.says(cli.ExitOK, "may not read them: ghost.", "brokers set --queue ghost --queue mail --queue pdf")
	r.awaitQueues("celery", "mail 5 - - 0, pdf 1 - - 0")
	r.awaitOutput("queue pdf has no worker", "status") // although no agent has ever connected
	r.expectNotStored("s3cret", "body-of-a-message")

	conn := testkit.Must(amqp.Dial("amqp://app:app@" + address + "/shop"))
	if m, found, err := testkit.Must(conn.Channel()).Get("pdf", false); !found || m.Redelivered {
		t.Errorf("the message was taken before: found %v, %v", found, err)
	}
	if _, err := testkit.Must(conn.Channel()).QueueDeclarePassive("ghost", false, false, false, false, nil); err == nil {
		t.Error("reading has created a queue")
	}
	conn.Close()

	kill := r.consume(app, "mail")
	r.awaitQueues("celery", "mail 2 - - 1, pdf 1 - - 0")
	kill()
	r.awaitQueues("celery", "mail 4 - - 0, pdf 1 - - 0")

	r.says(cli.ExitFailed, "refuses the subscription: the user needs", "brokers set --events --url %s/shop", url)
	r.says(cli.ExitOK, `"state":"listening"`, "brokers set --url amqp://listener:s3cret@%s/shop", address)
	rabbitmqctl(t, server, "set_disk_free_limit", "1000000GB")
	r.awaitOutput("RabbitMQ blocks publishers", "brokers show")
	rabbitmqctl(t, server, "set_disk_free_limit", "1MB")
	r.eventually("the alarm is over", func() (bool, any) {
		var shown json.RawMessage
		r.cli(&shown, "brokers", "show")
		return !strings.Contains(string(shown), "blocks publishers") && !strings.Contains(string(shown), "could not be checked"), string(shown)
	})
	r.showsTasksWithoutAnAgent(app)
	conn = testkit.Must(amqp.Dial("amqp://listener:s3cret@" + address + "/shop"))
	if _, err := testkit.Must(conn.Channel()).QueuePurge("pdf", false); err == nil {
		t.Error("the manual's user can purge a queue")
	}
	conn.Close()

	_ = syscall.Kill(-server.cmd.Process.Pid, syscall.SIGKILL)
	r.awaitQueues("celery", "mail - - - -, mute - - - -, orders - - - -, pdf - - - -")
	r.awaitOutput("the celery broker is unreachable", "status")
	r.awaitOutput(`"until":null`, "brokers show")
}
