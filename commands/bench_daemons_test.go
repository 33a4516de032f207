package commands

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/server"
	"signalbox/commands/bench"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestBenchDaemonsMeasures(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	r.url = serveForTest(t, r.dir)
	var doc struct {
		Registrations bench.RegistrationsResult
		Resources     bench.Rate
		TreeFiles     bench.Rate `json:"tree_files"`
		Jobs          bench.JobsResult
		Commands      bench.CommandsRate
		Events        bench.EventsRate
		Ceilings      *bench.Ceilings
		Trouble       int64
	}
	runJSON(t, r, cli.ExitOK, &doc, "bench", "daemons", "--daemons", "4", "--jobs", "3", "--duration", "500ms", "--entries", "700",
		"--files", "1200", "--progress", "3", "--window", "2")
	if doc.Registrations.Count != 4 || doc.Resources.Count != 4*700 || doc.TreeFiles.Count != 4*1200 || doc.Trouble != 0 {
		t.Errorf("%+v", doc)
	}
	if doc.Registrations.Each.P50 <= 0 || doc.Jobs.Preview.P50 <= 0 || doc.Jobs.Run.P50 <= 0 || doc.Commands.Stored.P50 <= 0 ||
		doc.Commands.Step.P50 <= 0 || doc.Events.ToAck.P50 <= 0 || doc.Ceilings != nil {
		t.Errorf("%+v", doc)
	}
	// Every job that was begun has ended well, and its daemons and routes are as the help says.
	var jobs struct {
		Items []shape.Job `json:"items"`
	}
	runJSON(t, r, cli.ExitOK, &jobs, "jobs", "list")
	if len(jobs.Items) < 3 {
		t.Errorf("only %d jobs", len(jobs.Items))
	}
	for _, j := range jobs.Items {
		if j.State != "completed" {
			t.Errorf("job %s is %s", j.ID, j.State)
		}
	}
	noRoutes(t, r)
}

// noRoutes checks that a run has removed its routes.
func noRoutes(t *testing.T, r *run) {
	t.Helper()
	var routes struct {
		Items []shape.Route `json:"items"`
	}
	runJSON(t, r, cli.ExitOK, &routes, "routes", "list")
	if len(routes.Items) != 0 {
		t.Errorf("routes left: %+v", routes.Items)
	}
}

// An interrupt while jobs run ends them and removes the routes.
func TestBenchDaemonsCleansUpAfterAnInterrupt(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	r.url = serveForTest(t, r.dir)
	opts, _, _ := r.options("", false)
	load := &bench.DaemonOptions{Daemons: 2, Jobs: 2, Duration: 1 << 40, Progress: 1000, Window: 1}
	opts.RequestTimeout = bench.DaemonTimeout
	c := opts.Client()
	defer c.HTTP.CloseIdleConnections()
	target := bench.Target{API: c.Do, URL: r.url, Timeout: c.Timeout}
	l, err := bench.NewDaemonLoad(load, target, filepath.Join(r.dir, server.DaemonTokenFile), "")
	if err != nil {
		t.Fatal(err)
	}
	working := make(chan struct{})
	l.Recorder.OnEvent = func(total int64) {
		if total == 20 {
			close(working)
		}
	}
	if _, err := l.Connect(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := l.OpenRoutes(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- l.Work(ctx, &bench.DaemonsReport{}) }()
	select {
	case err := <-ended:
		t.Fatal(err)
	case <-working:
	}
	cancel()
	if err := <-ended; err == nil {
		t.Error("the work did not end with an error")
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	var jobs struct {
		Items []shape.Job `json:"items"`
	}
	runJSON(t, r, cli.ExitOK, &jobs, "jobs", "list", "--open")
	if len(jobs.Items) != 0 {
		t.Errorf("open jobs left: %+v", jobs.Items)
	}
	noRoutes(t, r)
}

func TestBenchDaemonsRefusesWhatItCannotDo(t *testing.T) {
	t.Parallel()
	r := newRun(t)
	for flags, want := range map[string]string{
		"--daemons 3":                          "--daemons",
		"--daemons 0":                          "--daemons",
		"--daemons 2 --jobs 17":                "--jobs",
		"--duration -1s":                       "--duration",
		"--entries -1":                         "--entries",
		"--files 200001":                       "--files",
		"--progress -1":                        "--progress",
		"--window 0":                           "--window",
		"--own-server --server http://a.local": "--own-server",
		"--dir /tmp":                           "--dir",
		"--daemon-url ftp://a.local":           "--daemon-url",
		"--daemon-url http://archive.example":  "ws://",
	} {
		opts, _, talk := r.options("", false)
		if got := execute(t.Context(), opts, append([]string{"bench", "daemons"}, strings.Fields(flags)...)); got != cli.ExitUsage ||
			!strings.Contains(talk.String(), want) {
			t.Errorf("%s: exit code %d: %s", flags, got, talk)
		}
	}
}
