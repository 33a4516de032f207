//go:build interop

package e2e

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
)

// BenchmarkBesideFlower compares the CPU time for each event, and the memory after 100,000 tasks, with Flower's on the same stream.
// Four workers publish as prefork does. It runs once, whatever b.N says.
func BenchmarkBesideFlower(b *testing.B) {
	r := &rig{t: b, tools: findTools(b), dir: appliancetest.ShortDir(b)}
	r.server = newProcess(b, r.tools.binary)
	r.server.start()
	url := r.startRedisOnPort("--client-output-buffer-limit", "pubsub", "0", "0", "0")
	bin := filepath.Dir(testkit.Must(virtualEnvironment(filepath.Join(r.tools.source, "requirements-deploys.txt"))))
	flowerURL, flower := r.startFlower(bin, url)
	testkit.Must(r.server.cli("brokers", "set", "--events", "--url", url))
	s := &eventSource{conn: testkit.Must(redis.DialURL(url))}
	defer s.conn.Close()
	r.eventually("both listen", func() (bool, any) { return s.publish("worker.heartbeat", s.heartbeat(0)) == 2, nil })

	for _, phase := range []struct{ perSecond, tasks int }{{5, 300}, {50, 3000}, {500, 96700}} {
		ours, theirs := usageOf(b, r.server.cmd.Process.Pid), usageOf(b, flower.cmd.Process.Pid)
		written := writtenBy(b, r.server.cmd.Process.Pid)
		events := s.run(phase.perSecond, phase.tasks)
		r.within(10*time.Minute, "both have read all", func() (bool, any) {
			return r.storedSuccesses() == s.tasks && flowerSuccesses(flowerURL) == s.tasks, nil
		})
		perEvent := func(before usage, pid int) float64 {
			return float64((usageOf(b, pid).cpu - before.cpu).Microseconds()) / float64(events)
		}
		ourCPU, theirCPU := perEvent(ours, r.server.cmd.Process.Pid), perEvent(theirs, flower.cmd.Process.Pid)
		b.Logf("%d tasks a second: %.0f µs for each event, Flower %.0f µs", phase.perSecond, ourCPU, theirCPU)
		b.ReportMetric(ourCPU/theirCPU, fmt.Sprintf("cpu/flower-at-%d/s", phase.perSecond))
		b.ReportMetric((writtenBy(b, r.server.cmd.Process.Pid)-written)/float64(events), fmt.Sprintf("written_B/event-at-%d/s", phase.perSecond))
	}
	ours, theirs := usageOf(b, r.server.cmd.Process.Pid), usageOf(b, flower.cmd.Process.Pid)
	b.Logf("resident: %d MiB, %d of them private; Flower %d and %d MiB", ours.rss>>20, ours.private>>20, theirs.rss>>20, theirs.private>>20)
	b.ReportMetric(float64(ours.rss)/float64(theirs.rss), "rss/flower")
}

// BenchmarkOfflineBesideFlower times how long a frozen or killed worker without an agent still counts as online.
func BenchmarkOfflineBesideFlower(b *testing.B) {
	r := &rig{t: b, tools: findTools(b), dir: appliancetest.ShortDir(b)}
	r.server = newProcess(b, r.tools.binary)
	r.server.start()
	url := r.startRedisOnPort()
	bin := filepath.Dir(testkit.Must(virtualEnvironment(filepath.Join(r.tools.source, "requirements-deploys.txt"))))
	flowerURL, _ := r.startFlower(bin, url)
	testkit.Must(r.server.cli("brokers", "set", "--events", "--url", url))
	for i, signal := range slices.Repeat([]syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL}, 2) {
		name := fmt.Sprint("worker", i)
		worker := r.startPlainWorker([]string{"INTEROP_BROKER=" + url}, name, "-E", "--pool", "threads")
		isOnline := func() (ours, theirs bool) {
			var page shape.Page[shape.Worker]
			r.look(&page, "workers", "--search", name, "--state", "online")
			return len(page.Items) > 0, strings.Contains(flowerPage(flowerURL+"/api/workers?status=1"), `"`+name+`@vm": true`)
		}
		r.eventually("both see it", func() (bool, any) {
			ours, theirs := isOnline()
			return ours && theirs, nil
		})
		testkit.NoError(b, worker.cmd.Process.Signal(signal))
		began := time.Now()
		var ourTime, theirTime time.Duration
		r.eventually("both miss it", func() (bool, any) {
			ours, theirs := isOnline()
			if !ours {
				ourTime = cmp.Or(ourTime, time.Since(began))
			}
			if !theirs {
				theirTime = cmp.Or(theirTime, time.Since(began))
			}
			return !ours && !theirs, nil
		})
		b.Logf("%v: offline after %.1f s, Flower %.1f s", signal, ourTime.Seconds(), theirTime.Seconds())
		worker.killWithChildren()
	}
}

func (r *rig) storedSuccesses() (n int) {
	var page struct{ Items []struct{ Succeeded int } }
	r.look(&page, "workers")
	for _, w := range page.Items {
		n += w.Succeeded
	}
	return n
}

var flowerSucceeded = regexp.MustCompile(`(?m)^flower_events_total\{.*task-succeeded.*\} (\d+)`)

func flowerPage(url string) string {
	response := testkit.Must(http.Get(url))
	defer response.Body.Close()
	return string(testkit.Must(io.ReadAll(response.Body)))
}

func flowerSuccesses(url string) (n int) {
	for _, found := range flowerSucceeded.FindAllStringSubmatch(flowerPage(url+"/metrics"), -1) {
		n += testkit.Must(strconv.Atoi(found[1]))
	}
	return n
}

// eventSource publishes Celery's events.
type eventSource struct {
	conn         redis.Conn
	clock, tasks int
}

// run sends the events of each task in two messages, and returns how many events that were, with the heartbeats.
func (s *eventSource) run(perSecond, tasks int) (events int) {
	const workers = 4
	ticker := time.NewTicker(time.Second / time.Duration(perSecond))
	defer ticker.Stop()
	before := s.clock
	for i := range tasks {
		<-ticker.C
		for w := 0; w < workers && i%(2*perSecond) == 0; w++ {
			s.publish("worker.heartbeat", s.heartbeat(w))
		}
		s.tasks++
		w, id := i%workers, `"uuid": "`+uuid.NewString()+`"`
		receipt := fmt.Sprintf(`%s, "name": "shop.tasks.job%d", "args": "(%d, 'express')", "kwargs": "{'notify': True}", "root_id": null, `+
			`"parent_id": null, "retries": 0, "eta": null, "expires": null`, id, i%10, i)
		s.publish("task.multi", "["+s.event(w, "task-received", receipt)+", "+s.event(w, "task-started", id)+"]")
		s.publish("task.multi", "["+s.event(w, "task-succeeded", id+`, "result": "None", "runtime": 0.0123`)+"]")
	}
	return s.clock - before
}

func (s *eventSource) heartbeat(worker int) string {
	return s.event(worker, "worker-heartbeat", fmt.Sprintf(`"freq": 2.0, "active": 1, "processed": %d, "loadavg": [0.1, 0.1, 0.1], `+
		`"sw_ident": "py-celery", "sw_ver": "5.7.0", "sw_sys": "Linux"`, s.tasks+1))
}

func (s *eventSource) event(worker int, kind, fields string) string {
	s.clock++
	return fmt.Sprintf(`{"hostname": "web@pod-%d", "utcoffset": 0, "pid": 1, "clock": %d, %s, "timestamp": %.6f, "type": %q}`,
		worker, s.clock, fields, float64(time.Now().UnixMicro())/1e6, kind)
}

// publish returns the number of subscribers.
func (s *eventSource) publish(key, body string) int {
	message := strings.NewReplacer("BODY", base64.StdEncoding.EncodeToString([]byte(body)), "KEY", key, "TAG", uuid.NewString()).Replace(
		`{"body": "BODY", "content-encoding": "utf-8", "content-type": "application/json", "headers": {"hostname": "web"}, "properties": ` +
			`{"delivery_mode": 1, "delivery_info": {"exchange": "celeryev", "routing_key": "KEY"}, "priority": 0, "body_encoding": "base64", ` +
			`"delivery_tag": "TAG"}}`)
	return testkit.Must(redis.Int(s.conn.Do("PUBLISH", "/0.celeryev/"+key, message)))
}
