package console_test

import (
	"encoding/binary"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/api/shape"
)

func TestTrendsPage(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now().Truncate(time.Hour)))
	v := signedIn(t, s, "viewer")
	const page = "/p/default/trends"
	v.get(page).shows("Nothing to chart", "signalbox agents create").lacks("count from")

	d := deploy(t, s, s.Mint("web").Config)
	failed := d.ended("failed", "mail.send", "a@vm", time.Minute)
	d.report(failed, d.ended("succeeded", "mail.send", "a@vm", time.Minute), d.ended("succeeded", hostile, "b@vm", 3*time.Hour),
		d.ended("succeeded", "old", "b@vm", 72*time.Hour))
	d.report(failed)
	v.get(page).shows("No queue’s depth is known")
	d.consumes("a@vm", 12)
	for query, texts := range map[string][]string{
		"":                  {"3 tasks finished in the last 24 hours, and 1 failed.", "Failure rate 33.3%", "p95 812 ms", "Queue depth 12", "mail.send 2 1 50.0%", hostile},
		"last=7d&by=worker": {"4 tasks finished in the last 7 days", "b@vm 2 0 0%", "signalbox trends --since 7d --by worker"},
		"since=1h&by=queue": {"2 tasks finished in the last hour", "mail 2 1 50.0% 812 ms 812 ms 12"},
		"since=4h&until=2h": {"1 task finished in this period, and none failed."},
		"limit=1":           {"Other or unknown 1 0"},
		"last=1h&as=table":  {"UTC 0 0 – – 12", "UTC 2 1 812 ms 812 ms –", "--points"},
		"last=90d&as=table": {"Next page"},
		"by=task&name=" + url.QueryEscape(hostile): {hostile + " 1 task finished"},
	} {
		v.get(page + "?" + query).shows(texts...)
	}
	for query, text := range map[string]string{"last=soon": "positive duration", "by=colour": "task, queue, worker", "step=2m": "1m, 10m"} {
		v.get(page+"?"+query).is(http.StatusUnprocessableEntity, text)
	}
	curves := func() (paths []string) {
		for _, m := range regexp.MustCompile(`<path class="[^"]+" d="([^"v]+)"`).FindAllStringSubmatch(v.get(page+"?last=3m").html, -1) {
			paths = append(paths, m[1])
		}
		return paths
	}
	if got, want := curves(), []string{"M0 0h0L1 2L2 0", "M0 0h0L1 1L2 0", "M1 50h0", "M1 812h0", "M1 812h0", "M2 12h0", "M2 0h0"}; !slices.Equal(got, want) {
		t.Errorf("curves %q, want %q", got, want)
	}
	if !strings.Contains(v.get(page).html, "uPlot") || strings.Contains(v.get("/p/default/queues").html, "uPlot") {
		t.Error("uPlot belongs on the trends page, and only there")
	}

	var groups shape.Page[shape.Failure]
	var counts shape.FailureTrends
	s.Do("GET", "/projects/default/failures", nil, http.StatusOK, &groups)
	s.Do("GET", "/projects/default/trends/failures?last=3m&id="+groups.Items[0].ID, nil, http.StatusOK, &counts)
	if got := counts.Groups[groups.Items[0].ID]; !slices.Equal(got, []int64{0, 1, 0}) {
		t.Errorf("failures of the group: %v", got)
	}

	var key struct{ Token string }
	s.Do("POST", "/api-keys", map[string]any{"name": "narrow", "scopes": []string{"projects:read", "tasks:read"}}, http.StatusCreated, &key)
	narrow := signedInWithKey(t, s, key.Token)
	narrow.get(page).shows("3 tasks finished").lacks("Queue depth")
	narrow.get(page+"?by=queue").shows("mail 3 1").lacks("Queue depth", "Peak depth")

	s.Stop()
	s.Write(`INSERT INTO trend_starts VALUES (1, ?)`, s.Now().Add(-time.Minute).UnixMicro()) // as an upgrade leaves it
	s.Restart()
	v.get(page).shows("These numbers count from")
	if got := curves()[0]; got != "M1 2h0L2 0" {
		t.Errorf("the time before the upgrade is drawn: %s", got)
	}
}

// BenchmarkTrendsPage loads a month of 5,000 events a second, three for each task. Ingesting them would take days, so it stores
// the buckets that they leave: every name busy in every bucket, with run times from 16 ms to 16 s.
func BenchmarkTrendsPage(b *testing.B) {
	for _, c := range []struct {
		name         string
		names, shift int
	}{{"25 names", 25, 0}, {"250 names", 250, 0}, {"250 new names every 6 hours", 250, 250}} {
		b.Run(c.name, func(b *testing.B) {
			s := appliancetest.Start(b)
			s.Stop()
			for i := range 120 {
				for dimension, cells := range map[string][]byte{"task": busyBucket(i*c.shift, c.names), "queue": busyBucket(0, 25)} {
					s.Write(`INSERT INTO trend_buckets (project_no, dimension, seconds, starts_at, cells) VALUES (1, ?, 21600, ?, ?)`,
						dimension, s.Now().Truncate(6*time.Hour).Add(time.Duration(-6*i)*time.Hour).UnixMicro(), cells)
				}
			}
			s.Restart()
			const page = "/p/default/trends?last=30d&by=task"
			v := signedIn(b, s, "viewer")
			v.get(page).shows("4,320,000,000 tasks finished")
			var before, after syscall.Rusage
			_ = syscall.Getrusage(syscall.RUSAGE_SELF, &before)
			for b.Loop() {
				v.get(page)
			}
			_ = syscall.Getrusage(syscall.RUSAGE_SELF, &after)
			ms := float64(after.Utime.Nano()+after.Stime.Nano()-before.Utime.Nano()-before.Stime.Nano()) / 1e6 / float64(b.N)
			if b.ReportMetric(ms, "cpu-ms/page"); ms > 3*50 {
				b.Errorf("a page takes %.0f ms, over three times its budget", ms)
			}
		})
	}
}

func busyBucket(first, names int) (cells []byte) {
	const bins = 80
	tasks := uint64(5000 * 6 * 3600 / 3 / names)
	runtimes := append([]byte{16, 2}, slices.Repeat(binary.LittleEndian.AppendUint16(nil, uint16(tasks/bins)), bins)...)
	for i := range names {
		name := fmt.Sprint("shop.billing.tasks.charge_", first+i)
		cells = append(append(cells, byte(len(name))), name...)
		for _, n := range []uint64{tasks - 900, 900, 300, tasks, tasks * 2000, 16, 16000, 500, uint64(len(runtimes))} {
			cells = binary.AppendUvarint(cells, n)
		}
		cells = append(cells, runtimes...)
	}
	return cells
}
