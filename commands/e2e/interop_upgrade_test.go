//go:build interop

package e2e

import (
	"context"
	"database/sql"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/secret"
	"signalbox/transport/sim/roomclient"
)

// TestInteropUpgrade takes a server of the first release through an upgrade and back, with the real binaries, while a
// Celery worker reports to it through the published agent of the former minor.
func TestInteropUpgrade(t *testing.T) {
	t.Parallel()
	tools := findTools(t)
	present, first := tools.binary, releasedBinary(t, firstReleaseCommit)
	python, err := virtualEnvironment(filepath.Join(tools.source, "requirements-former.txt"))
	if err != nil {
		t.Fatal(err)
	}
	tools.binary, tools.python = first, python
	r := newRig(t, tools, overWS, true)
	if version := text(r.showAgent().AgentVersion); !strings.HasPrefix(version, "1.12.") {
		t.Fatalf("agent version is %q", version)
	}
	var none struct{}
	var registered struct{ Env map[string]string }
	r.cli(&registered, "roomagents", "register", "listener")
	r.cli(&none, "rooms", "create", "plaza", "--agent", "listener")
	r.runTasks(2)
	settings := filepath.Join(r.dir, "first.toml")
	r.cli(&none, "config", "init", settings)
	r.server.env = []string{"SIGNALBOX_CONFIG=" + settings}

	r.server.binary = present
	var rehearsed struct {
		Rehearsal struct {
			FromSchema int `json:"from_schema"`
			Fits       bool
		}
	}
	if r.cli(&rehearsed, "upgrade", "rehearse"); rehearsed.Rehearsal.FromSchema != 7 || !rehearsed.Rehearsal.Fits {
		t.Fatalf("rehearsed %+v", rehearsed)
	}
	r.runTasks(1) // the old server has gone on
	r.server.stop()
	database := filepath.Join(r.server.dir, "signalbox.db")
	addLitestreamTable(t, database)
	r.server.killWhileItMigrates(8)
	r.server.start()
	if problems := r.server.logged(`"level":"error"`); problems > 0 || len(r.tasks()) != 3 {
		t.Fatalf("after the upgrade: %d errors in the log, and the tasks %v", problems, r.tasks())
	}
	r.runTasks(4)
	r.cli(&none, "rooms", "say", "plaza", "@listener this will be lost")
	seen := r.firstEvent("--since", "1h")
	r.worker.stop()
	r.server.stop()

	var back struct {
		Told struct{ Lost map[string]int } `json:"before_upgrade"`
	}
	if r.cli(&back, "restore", "--before-upgrade", "--yes"); back.Told.Lost["tasks"] != 4 || back.Told.Lost["room_items"] == 0 {
		t.Errorf("it told of the loss of %v", back.Told.Lost)
	}
	r.server.binary = first
	r.server.start()
	if got := len(r.tasks()); got != 3 {
		t.Errorf("%d tasks after going back", got)
	}
	r.cli(&none, "audit", "verify")
	if got := r.firstEvent("--cursor", seen.Cursor); got.Type != "gap" || got.Reason != "epoch" {
		t.Errorf("a stream resumed from %q begins with %+v", seen.Cursor, got)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	open := roomclient.Current(uuid.NewString())
	open.StartFrom = new(int64(1))
	stream, err := roomclient.Dial(ctx, &roomclient.Config{Endpoint: r.server.baseURL(),
		Token: secret.NewText(registered.Env["SWITCH_API_TOKEN"]), AgentID: uuid.MustParse(registered.Env["SWITCH_AGENT_ID"])}, open)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Drop()
	if _, err := stream.Await(ctx, roomclient.FrameGap); err != nil {
		t.Errorf("the room agent was told of no gap: %v", err)
	}
}

// firstEvent is the first record of the stream of events.
func (r *rig) firstEvent(from ...string) (record struct{ Type, Reason, Cursor string }) {
	r.t.Helper()
	out, _, stderr := r.tryCLI(append([]string{"events", "tail", "--follow=false"}, from...)...)
	if line, _, _ := strings.Cut(string(out), "\n"); json.Unmarshal([]byte(line), &record) != nil {
		r.t.Fatalf("events tail: %s%s", out, stderr)
	}
	return record
}

// runTasks returns when the server shows n more tasks as Celery does.
func (r *rig) runTasks(n int) {
	r.t.Helper()
	var tasks []celeryTask
	for i := range n {
		tasks = append(tasks, newTask("app.add", i, 1))
	}
	r.send(tasks...)
	r.awaitSameStates(tasks, r.awaitCelery(tasks))
}

// addLitestreamTable leaves what Litestream leaves in a database that it has copied.
func addLitestreamTable(t *testing.T, database string) {
	t.Helper()
	db, err := sql.Open("sqlite", database)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if _, err := db.Exec("CREATE TABLE _litestream_seq (id INTEGER PRIMARY KEY, seq INTEGER)"); err != nil {
		t.Fatal(err)
	}
}

// killWhileItMigrates kills each start a little longer after it has asked for the service manager's patience.
func (p *process) killWhileItMigrates(times int) {
	p.t.Helper()
	for i := range times {
		p.forgetReady()
		p.launch()
		_ = p.notify.SetReadDeadline(time.Now().Add(patience))
		told := make([]byte, 512)
		n, err := p.notify.Read(told)
		p.kill(time.Duration(i) * 3 * time.Millisecond)
		if asked := strings.Contains(string(told[:n]), "EXTEND_TIMEOUT_USEC="); err != nil || i == 0 && !asked {
			p.t.Fatalf("the service manager was told %q: %v", told[:n], err)
		}
	}
	p.forgetReady()
}

// logged counts a text in the log of all starts.
func (p *process) logged(text string) int {
	log, err := os.ReadFile(p.log.Name())
	if err != nil {
		p.t.Fatal(err)
	}
	return strings.Count(string(log), text)
}
