//go:build interop

package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
)

const litestreamVersion = "v0.5.22"

// TestInteropLitestream runs Litestream by hand beside a server under load, both killed, and the
// replica restored. It holds an unbroken beginning of what was acknowledged, and at least what it was seen to have.
func TestInteropLitestream(t *testing.T) {
	t.Parallel()
	p := newProcess(t, buildBinary(t))
	p.args = []string{"--agent-rate-limits=false"}
	l := &litestream{t: t, binary: buildLitestream(t), database: filepath.Join(p.dir, "signalbox.db"), replica: "file://" + t.TempDir()}
	p.start()
	sender := &countingAgent{cfg: p.mint("worker").cfg}
	kill, stop := l.replicate(), sender.start(t)
	l.awaitCopyOf(sender, 20)

	p.kill(0)
	p.start() // now with Litestream's tables in its file
	if out, err := p.cli("backup", filepath.Join(t.TempDir(), "beside.db")); err != nil {
		t.Fatalf("backup: %v: %s", err, out)
	}
	safe := l.awaitCopyOf(sender, 20)
	kill()
	p.kill(0)
	stop()

	acked := sender.acked.Load()
	copied, err := l.restore()
	if err != nil {
		t.Fatal(err)
	}
	if out, err := p.cli("backup", "verify", copied); err != nil {
		t.Errorf("backup verify: %v: %s", err, out)
	}
	if out, err := p.cli("restore", copied, "--yes"); err != nil {
		t.Fatalf("restore: %v: %s", err, out)
	}
	restored := countUnbroken(t, l.database)
	t.Logf("%d events acknowledged, %d restored", acked, restored)
	if restored < safe || restored > acked+1 { // one may have been stored and not yet acknowledged
		t.Errorf("%d events restored; %d were in the replica, %d acknowledged", restored, safe, acked)
	}

	// Both go on from there, and the agent's credentials hold.
	if out, err := runProgram(t.Context(), []string{}, l.binary, "reset", l.database); err != nil {
		t.Fatalf("litestream reset: %v: %s", err, out)
	}
	p.start()
	sender.acked.Store(restored)
	kill, stop = l.replicate(), sender.start(t)
	l.awaitCopyOf(sender, acked-restored+5)
	stop()
	kill()
	if out, err := p.cli("audit", "verify"); err != nil {
		t.Errorf("audit verify: %v: %s", err, out)
	}
	p.stop()
}

var buildingLitestream sync.Mutex

// buildLitestream returns the program, which is built once into the user's cache.
func buildLitestream(t *testing.T) string {
	t.Helper()
	buildingLitestream.Lock()
	defer buildingLitestream.Unlock()
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	path := filepath.Join(cache, "signalbox-interop", "litestream-"+litestreamVersion)
	if _, err := os.Stat(path); err == nil {
		return path
	}
	dir := fmt.Sprint(path, ".", os.Getpid())
	defer os.RemoveAll(dir)
	install := exec.CommandContext(t.Context(), "go", "install", "-trimpath", "-ldflags", "-s -w",
		"github.com/benbjohnson/litestream/cmd/litestream@"+litestreamVersion)
	install.Env = append(os.Environ(), "CGO_ENABLED=0", "GOBIN="+dir)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("build Litestream: %v\n%s", err, out)
	}
	if err := os.Rename(filepath.Join(dir, "litestream"), path); err != nil {
		t.Fatal(err)
	}
	return path
}

type litestream struct {
	t                         *testing.T
	binary, database, replica string
}

// replicate starts Litestream with its default settings; kill ends it with SIGKILL.
func (l *litestream) replicate() (kill func()) {
	l.t.Helper()
	cmd := exec.Command(l.binary, "replicate", "-log-level", "warn", l.database, l.replica)
	cmd.Env, cmd.Stdout, cmd.Stderr = []string{}, l.t.Output(), l.t.Output()
	if err := cmd.Start(); err != nil {
		l.t.Fatal(err)
	}
	kill = sync.OnceFunc(func() { _ = errors.Join(cmd.Process.Kill(), cmd.Wait()) })
	l.t.Cleanup(kill)
	return kill
}

func (l *litestream) restore() (string, error) {
	path := filepath.Join(l.t.TempDir(), "copy.db")
	if out, err := runProgram(l.t.Context(), []string{}, l.binary, "restore", "-o", path, l.replica); err != nil {
		return "", fmt.Errorf("litestream restore: %w: %s", err, out)
	}
	return path, nil
}

// awaitCopyOf waits until so many more events are acknowledged and in the replica, and returns how many that has.
func (l *litestream) awaitCopyOf(a *countingAgent, more int64) (has int64) {
	l.t.Helper()
	want := a.acked.Load() + more
	for deadline := time.Now().Add(2 * time.Minute); ; <-time.After(500 * time.Millisecond) {
		path, err := l.restore()
		if err == nil {
			if has = countUnbroken(l.t, path); has >= want {
				return has
			}
		}
		if time.Now().After(deadline) {
			l.t.Fatalf("the replica has %d of %d events, %d are acknowledged: %v", has, want, a.acked.Load(), err)
		}
	}
}

// countUnbroken returns n for a sound database with exactly the events 1 to n.
func countUnbroken(t *testing.T, path string) int64 {
	t.Helper()
	db, err := sql.Open("sqlite", "file:"+path)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var verdict string
	var rows, distinct, last int64
	err = db.QueryRow(`SELECT (SELECT * FROM pragma_integrity_check), count(*), count(DISTINCT task_id),
		coalesce(max(CAST(task_id AS INTEGER)), 0) FROM events`).Scan(&verdict, &rows, &distinct, &last)
	if err != nil || verdict != "ok" || rows != last || distinct != last {
		t.Fatalf("%s: %q, %v; %d events of %d tasks up to number %d", path, verdict, err, rows, distinct, last)
	}
	return last
}

// countingAgent sends the events 1, 2, 3 …, each until it is acknowledged.
type countingAgent struct {
	cfg   agentclient.Config
	acked atomic.Int64
}

func (a *countingAgent) start(t *testing.T) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var sending sync.WaitGroup
	sending.Go(func() {
		for began := time.Now().UTC(); ctx.Err() == nil; pause(ctx) {
			a.send(ctx, began)
		}
	})
	stop = func() { cancel(); sending.Wait() }
	t.Cleanup(stop)
	return stop
}

// send goes on until the server is away.
func (a *countingAgent) send(ctx context.Context, at time.Time) {
	s, err := agentclient.OpenLP(ctx, a.cfg)
	if err != nil {
		return
	}
	for ; ; <-time.After(10 * time.Millisecond) {
		n := fmt.Sprint(a.acked.Load() + 1)
		e := agentclient.Event{ID: uuid.NewSHA1(uuid.Nil, []byte(n)), Kind: "task.received", Engine: "celery", TaskID: n, OccurredAt: at,
			Data: agentclient.DefaultData}
		up, err := s.Upload(ctx, agentclient.Outgoing{Type: agentwire.TypeEventBatch, ID: "ev_" + n,
			Payload: agentclient.AppendEventBatch(nil, []agentclient.Event{e})})
		if err != nil || up.Accepted != 1 {
			return
		}
		a.acked.Add(1)
	}
}
