//go:build interop

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// deployment is a Django application whose workers get a new name and an empty disk at every deploy.
type deployment struct {
	*rig
	stream, agents bool
	bin            string
	broker         string
	redis          *daemon // nil on RabbitMQ
	flower         string  // its URL; "": none runs

	fleet  []*deployed
	serial int
	killed map[string]bool
	away   [][2]time.Time // when the server or the broker was
}

type deployed struct {
	*daemon
	name string
}

// The short form runs one way, and deploys once in each manner.
func TestInteropTwentyDeploys(t *testing.T) {
	t.Parallel()
	ways := []string{"stream and agents"}
	if sweep.IsLong() {
		ways = append(ways, "stream", "agents", "stream on RabbitMQ")
	}
	for _, way := range ways {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			d := newDeployment(t, way)
			d.add()
			stopTraffic := d.startTraffic()
			for n := range map[bool]int{false: 4, true: 20}[sweep.IsLong()] {
				d.disturb(n)
				d.deploy(n%2 == 0, n%4 >= 2)
			}
			stopTraffic()
			d.compare()
			d.checkAlerts()
		})
	}
}

func newDeployment(t *testing.T, way string) *deployment {
	r := &rig{t: t, transport: overWS, tools: findTools(t), dir: appliancetest.ShortDir(t)}
	r.server = newProcess(t, r.tools.binary)
	r.server.start()
	d := &deployment{rig: r, stream: strings.Contains(way, "stream"), agents: strings.Contains(way, "agents"), killed: map[string]bool{}}
	requirements := map[bool]string{false: "requirements-django.txt", true: "requirements-deploys.txt"}[sweep.IsLong()]
	d.bin = filepath.Dir(testkit.Must(virtualEnvironment(filepath.Join(r.tools.source, requirements))))
	settings := "import os\nSECRET_KEY = 'test'\nINSTALLED_APPS = []\nCELERY_BROKER_URL = os.environ['INTEROP_BROKER']\n"
	if sweep.IsLong() {
		settings += "INSTALLED_APPS = ['django_celery_beat']\n"
	}
	if strings.Contains(way, "RabbitMQ") {
		_, address := r.startRabbitMQ()
		d.broker = "amqp://app:app@" + address + "/shop"
	} else {
		d.broker = fmt.Sprintf("redis://127.0.0.1:%d/0", testkit.FreePort(t))
		d.startBroker()
		settings += "CELERY_RESULT_BACKEND = CELERY_BROKER_URL\n"
	}
	if d.agents {
		r.agent = r.mint(agentName)
		settings += djangoRecipe(t) + "\n"
	}
	r.writeFile("settings.py", settings)
	r.says(cli.ExitOK, "connected", "brokers set --events=%v --queue celery --url %s", d.stream, d.broker)
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(hook.Close)
	r.says(cli.ExitOK, "ops", "notifications channels create ops --kind webhook --url %s", hook.URL)
	r.says(cli.ExitOK, "attention", "notifications rules create attention --trigger needs_attention --channel ops")
	if sweep.IsLong() {
		d.flower, _ = r.startFlower(d.bin, d.broker)
	}
	return d
}

func (d *deployment) startBroker() {
	address := strings.TrimSuffix(strings.TrimPrefix(d.broker, "redis://"), "/0")
	_, port, _ := strings.Cut(address, ":")
	d.redis = d.startDaemon("redis", d.tools.redis, nil, "--port", port, "--bind", "127.0.0.1", "--dir", d.dir)
	d.awaitPort(address)
}

func (r *rig) startFlower(bin, broker string) (url string, d *daemon) {
	port := fmt.Sprint(testkit.FreePort(r.t))
	d = r.startDaemon("flower", filepath.Join(bin, "celery"), append(r.pythonEnv(), "FLOWER_UNAUTHENTICATED_API=true"),
		"--broker", broker, "flower", "--address=127.0.0.1", "--port="+port, "--enable_events=False")
	r.awaitPort("127.0.0.1:" + port)
	return "http://127.0.0.1:" + port, d
}

func (d *deployment) env(home string) []string {
	env := d.pythonEnv()
	if d.agents {
		env = d.agentEnv(d.agent, home)
	}
	return append(env, "PYTHONPATH="+d.pythonPath(), "INTEROP_BROKER="+d.broker)
}

// add starts a worker, and returns when it is listed.
func (d *deployment) add() {
	pools := []string{"prefork", "threads", "gevent"}
	if !sweep.IsLong() {
		pools = pools[:2]
	}
	d.serial++
	name := fmt.Sprintf("web@pod-%d", d.serial)
	w := d.startDaemon(name, filepath.Join(d.bin, "celery"), d.env(name), "-A", "deploys", "worker", "-E", "--concurrency", "4",
		"--prefetch-multiplier", "1", "--pool", pools[d.serial%len(pools)], "--hostname", name)
	d.fleet = append(d.fleet, &deployed{w, name})
	d.awaitOutput(map[bool]string{true: `"liveness":"connection"`, false: `"liveness":"heartbeats"`}[d.agents], "workers --search "+name+" --state online")
}

// awaitStarts returns when the application has started so many more tasks.
func (d *deployment) awaitStarts(n int) {
	starts := func() (n int) {
		for _, e := range d.allExecutions() {
			if e.Name == "started" {
				n++
			}
		}
		return n
	}
	before := starts()
	d.eventually("more tasks have started", func() (bool, any) { return starts() >= before+n, nil })
}

func (d *deployment) removeOldest(kill bool) {
	w := d.fleet[0]
	d.fleet = d.fleet[1:]
	if !kill {
		w.stop()
		return
	}
	d.killed[w.name] = true
	_ = w.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-w.done:
	case <-time.After(500 * time.Millisecond): // an orchestrator's grace period, shorter than a slow task
	}
	w.killWithChildren()
}

// deploy replaces the oldest worker.
func (d *deployment) deploy(successorFirst, kill bool) {
	d.awaitStarts(24)
	if successorFirst {
		d.add()
	}
	d.removeOldest(kill)
	if !successorFirst {
		d.add()
	}
}

// disturb does what else happens between deploys.
func (d *deployment) disturb(n int) {
	began := time.Now()
	switch n {
	case 2, 13:
		d.server.kill(0)
		d.awaitStarts(10)
		d.server.start()
	case 6:
		for range 3 {
			d.add()
		}
		return
	case 9:
		if d.redis == nil {
			return
		}
		_, _ = testkit.Must(redis.DialURL(d.broker)).Do("SHUTDOWN", "SAVE")
		<-d.redis.done
		d.awaitOutput("unreachable", "brokers show")
		d.startBroker()
		d.awaitStarts(10)
	case 16:
		d.removeOldest(false)
		d.removeOldest(false)
		return
	default:
		return
	}
	if d.stream {
		d.awaitOutput(`"state":"listening"`, "brokers show")
	}
	d.away = append(d.away, [2]time.Time{began, time.Now()})
}

func (d *deployment) startTraffic() (stop func()) {
	cmd := exec.Command(filepath.Join(d.bin, "python"), "deploys.py")
	cmd.Env, cmd.Dir = append(d.pythonEnv(), "INTEROP_BROKER="+d.broker), d.tools.source
	input := testkit.Must(cmd.StdinPipe())
	testkit.NoError(d.t, cmd.Start())
	d.t.Cleanup(func() { _ = cmd.Process.Kill() })
	return func() {
		input.Close()
		_ = cmd.Wait()
	}
}

// truth is what the application's log says of a task.
type truth struct {
	state   string // of its last line; started: it died
	worker  string
	retries int
	// excused says that the stream could not hear all of it, or its worker was killed with the news still inside.
	excused bool
}

func (d *deployment) truths() map[string]*truth {
	all := map[string]*truth{}
	for _, e := range d.allExecutions() {
		t := all[e.ID]
		if t == nil {
			t = &truth{}
			all[e.ID] = t
		}
		t.state, t.worker = e.Name, e.Args[0].(string)
		if t.state == "retry" {
			t.retries++
		}
		at := time.UnixMicro(int64(e.Args[1].(float64) * 1e6))
		inGap := slices.ContainsFunc(d.away, func(away [2]time.Time) bool { return at.After(away[0].Add(-time.Second)) && at.Before(away[1]) })
		t.excused = t.excused || inGap || d.killed[t.worker]
	}
	return all
}

// lostRedis is the failure of a task that ran to its end, but could not store its result.
var lostRedis = regexp.MustCompile(`ConnectionError|redis\.exceptions`)

// verdictOn says how a task's record relates to the log: "equal", "says unknown", "unheard", or what is wrong.
func (d *deployment) verdictOn(t *truth, task shape.Task) string {
	saysUnknown := task.State == "unknown" || task.Orphaned || task.LostAt != nil
	switch {
	case task.RetryCount > t.retries:
		return "counts a retry twice"
	case task.State == t.state && task.State != "started" && (task.RetryCount == t.retries || t.excused), t.state == "started" && saysUnknown:
		return "equal"
	case saysUnknown && (t.excused || !d.stream): // an agent drops the ends of its own shutdown
		return "says unknown"
	case saysUnknown && t.state == "retry": // it never ran again, and the log cannot show which killed worker had prefetched it
		return "says unknown"
	case t.excused && task.State == "failure" && lostRedis.MatchString(cli.Text(task.Exception)+cli.Text(task.Traceback)):
		return "equal"
	case task.State == "" && t.excused:
		return "unheard"
	case t.excused && (task.State == "received" || task.State == "retry") && d.killed[t.worker]:
		return "held by a dead worker"
	}
	return fmt.Sprintf("is %s with %d retries", task.State, task.RetryCount)
}

// compare waits until every task is right, since verdicts on missing tasks take minutes.
func (d *deployment) compare() {
	var counts map[string]int
	verdictTime := 8 * time.Minute
	if !d.agents { // Celery's events show a worker that is killed in its shutdown as one that still finishes its tasks
		verdictTime += 30 * time.Minute
	}
	d.within(verdictTime, "every task equals the log or says what is unknown", func() (bool, any) {
		counts = map[string]int{}
		tasks, wrong := d.tasks(), map[string]string{}
		for id, t := range d.truths() {
			switch verdict := d.verdictOn(t, tasks[id]); verdict {
			case "equal", "says unknown", "unheard", "held by a dead worker":
				counts[verdict]++
			default:
				wrong[id] = fmt.Sprintf("%+v %s", *t, verdict)
			}
		}
		return len(wrong) == 0, wrong
	})
	d.t.Logf("Signalbox: %v", counts)
	if d.flower != "" {
		d.t.Logf("Flower: %v", d.flowerCounts())
	}
	d.expectNotStored("hunter2", "ada@example.com")
}

func (d *deployment) flowerCounts() map[string]int {
	var tasks map[string]struct{ State string }
	testkit.NoError(d.t, json.Unmarshal([]byte(flowerPage(d.flower+"/api/tasks")), &tasks))
	counts := map[string]int{}
	for id, t := range d.truths() {
		switch state := strings.ToLower(tasks[id].State); {
		case state == "":
			counts["unheard"]++
		case state == t.state && state != "started":
			counts["equal"]++
		default:
			counts["stays "+state]++
		}
	}
	return counts
}

// hasStrandedTasks asks Redis, which keeps what a killed worker had prefetched for an hour. Those tasks do wait.
func (d *deployment) hasStrandedTasks() bool {
	if d.redis == nil {
		return false
	}
	conn := testkit.Must(redis.DialURL(d.broker))
	defer conn.Close()
	return testkit.Must(redis.Int(conn.Do("HLEN", "unacked"))) > 0
}

var workerName = regexp.MustCompile(`web@pod-\d+`)

// checkAlerts ends with the one real outage. Deploys may have notified only of failed and abandoned tasks.
func (d *deployment) checkAlerts() {
	d.add()
	victim := d.fleet[len(d.fleet)-1]
	victim.killWithChildren()
	outage := victim.name + " is offline"
	if !d.agents {
		outage = victim.name + " has stopped responding"
	}
	var page shape.Page[shape.Notification]
	d.within(2*patience, "the outage has alerted", func() (bool, any) {
		d.look(&page, "notifications", "list", "--limit", "1000")
		return slices.ContainsFunc(page.Items, func(n shape.Notification) bool { return strings.Contains(n.Subject, outage) }), page.Items
	})
	byTrigger := map[string]int{}
	for _, n := range page.Items {
		byTrigger[n.Trigger]++
		isAboutTasks := slices.Contains([]string{"task_failed", "task_lost", "failure_surge"}, n.Trigger)
		if n.Trigger == "resolved" || n.Trigger == "closed" { // its alert is in the list too
			continue
		}
		if n.Trigger == "task_hanging" && strings.Contains(n.Subject, "or was killed") && d.killed[workerName.FindString(n.Subject)] {
			continue
		}
		if n.Trigger == "queue_stalled" && d.hasStrandedTasks() {
			continue
		}
		if !isAboutTasks && n.Trigger != "system_trouble" && !strings.Contains(n.Subject, outage) {
			d.t.Errorf("a false alarm: %s", n.Subject)
		}
		if worker := workerName.FindString(n.Subject); n.Trigger == "task_lost" && worker != "" && !d.killed[worker] {
			d.t.Errorf("a false alarm: %s", n.Subject)
		}
	}
	d.t.Logf("notifications: %v", byTrigger)
}
