package e2e

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"signalbox/appliance/server"
	"signalbox/commands/bench"
)

// The figures of the section Archive of docs/dev/benchmarks.md that need the server's processor time.

// BenchmarkServeDaemons is what simulated daemons cost the binary, in a process of its own: processor time for each
// registration, inventory entry and job, and the memory of a connection that is idle. What the jobs with 200 PROGRESS events
// more cost more is the price of these events.
func BenchmarkServeDaemons(b *testing.B) {
	for _, progress := range []int{0, 40} {
		b.Run(fmt.Sprintf("progress=%d", 5*progress), func(b *testing.B) { serveDaemons(b, progress) })
	}
}

func serveDaemons(b *testing.B, progress int) {
	p := newProcess(b, buildBinary(b))
	p.args = []string{"--log-level=warn"}
	p.start()
	b.Cleanup(p.stop)
	s := &bench.DaemonOptions{Daemons: 50, Jobs: 20, Duration: 10 * time.Second, Entries: 1000, Files: 2000, Progress: progress, Window: 1}
	l, err := bench.NewDaemonLoad(s, p.target(), filepath.Join(p.dir, server.DaemonTokenFile), "")
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		if err := l.Close(); err != nil {
			b.Error(err)
		}
	})
	pid := p.cmd.Process.Pid
	report := &bench.DaemonsReport{}
	// each runs a part of the load and returns the server's processor time in it.
	each := func(part func() error) time.Duration {
		before := usageOf(b, pid).cpu
		if err := part(); err != nil {
			b.Fatal(err)
		}
		return usageOf(b, pid).cpu - before
	}
	micros := func(d time.Duration, n int64) float64 { return float64(d.Microseconds()) / float64(max(n, 1)) }
	idle := usageOf(b, pid).rss
	cpu := each(func() (err error) { report.Registrations, err = l.Connect(b.Context()); return err })
	b.ReportMetric(micros(cpu, report.Registrations.Count), "cpu_us/registration")
	b.ReportMetric(float64(usageOf(b, pid).rss-idle)/float64(s.Daemons)/1024, "KiB/connection")
	cpu = each(func() (err error) {
		report.Resources, err = l.ListResources(b.Context())
		return err
	})
	b.ReportMetric(micros(cpu, report.Resources.Count), "cpu_us/resource")
	cpu = each(func() (err error) {
		report.TreeFiles, err = l.ListTree(b.Context())
		return err
	})
	b.ReportMetric(micros(cpu, report.TreeFiles.Count), "cpu_us/file")
	if err := l.OpenRoutes(b.Context()); err != nil {
		b.Fatal(err)
	}
	cpu = each(func() error { return l.Work(b.Context(), report) })
	b.ReportMetric(micros(cpu, l.Completed.Load())/1000, "cpu_ms/job")
	b.ReportMetric(report.Events.PerSecond, "events/s")
	b.ReportMetric(report.Commands.PerSecond, "commands/s")
	b.ReportMetric(0, "ns/op")
}
