package e2e

import (
	"context"
	"crypto/rand"
	"database/sql"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/bench"
	"signalbox/transport/agentwire"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// diskRig is the real binary on a small file system, with a user and an agent whose tasks are bulky.
type diskRig struct {
	*process
	api     bench.Target
	agent   agentclient.Config
	session *agentclient.LP
}

func newDiskRig(t *testing.T, size int64, args ...string) *diskRig {
	needs.Time(t)
	needs.Root(t)
	t.Parallel()
	r := &diskRig{process: newProcess(t, buildBinary(t))}
	r.useSmallDisk(size)
	r.args = append(args, "--agent-rate-limits=false")
	r.start()
	t.Cleanup(func() {
		if log, _ := os.ReadFile(r.log.Name()); t.Failed() {
			t.Logf("%s", tail(log, 4000))
		}
	})
	r.api, r.agent = r.target(), r.mint("bulky").cfg
	r.connect()
	r.must(r.api.API(t.Context(), "POST", "/people", nil, map[string]string{"name": "Ada", "email": "ada@example.com", "password": "correct horse battery"}, nil))
	return r
}

func (r *diskRig) must(errs ...error) {
	r.t.Helper()
	testkit.NoError(r.t, errors.Join(errs...))
}

func (r *diskRig) await(what string, condition func() bool) {
	r.t.Helper()
	if !testkit.Within(testkit.Timeout, condition) {
		r.t.Fatalf("waited in vain until %s; database %d, log %d, reserve %d bytes", what, r.bytes(""), r.bytes("-wal"), r.bytes(".reserve"))
	}
}

func (r *diskRig) connect() { r.session = testkit.Must(agentclient.OpenLP(r.t.Context(), r.agent)) }

// offer sends a batch of tasks once, and reports whether it was acknowledged. Its first task is left running under the id open.
func (r *diskRig) offer(open string) bool {
	r.t.Helper()
	events := []agentclient.Event{{ID: uuid.New(), Kind: "task.started", Engine: "celery", TaskID: open, OccurredAt: time.Now(),
		Data: `{"task_name":"app.open"}`}}
	result := make([]byte, 1250)
	for range 100 {
		rand.Read(result)
		events = append(events, agentclient.Event{ID: uuid.New(), Kind: "task.succeeded", Engine: "celery", TaskID: uuid.NewString(),
			OccurredAt: time.Now(), Data: `{"result":"` + base64.StdEncoding.EncodeToString(result) + `","task_name":"app.bulky"}`})
	}
	up, err := r.session.Upload(r.t.Context(), agentclient.Outgoing{Type: agentwire.TypeEventBatch, ID: "ev_1", Payload: agentclient.AppendEventBatch(nil, events)})
	r.must(err)
	return up.Accepted == 1
}

func (r *diskRig) signIn() error {
	resp, err := http.Post(r.baseURL()+"/gateway/auth/login", "application/json",
		strings.NewReader(`{"email":"ada@example.com","password":"correct horse battery"}`))
	if err == nil {
		if resp.Body.Close(); resp.StatusCode != http.StatusOK {
			return fmt.Errorf("sign in: %s", resp.Status)
		}
	}
	return err
}

func (r *diskRig) bytes(suffix string) int64 {
	info, err := os.Stat(filepath.Join(r.dir, "signalbox.db"+suffix))
	if err != nil {
		return 0
	}
	return info.Size()
}

func (r *diskRig) reader() *sql.DB {
	return testkit.Must(sql.Open("sqlite", "file:"+filepath.Join(r.dir, "signalbox.db")+"?mode=ro&_pragma=busy_timeout(60000)"))
}

func (r *diskRig) number(query string) (n int64) {
	r.t.Helper()
	db := r.reader()
	r.must(db.QueryRow(query).Scan(&n), db.Close())
	return n
}

// finish checks that the server has kept its open tasks, and is sound.
func (r *diskRig) finish(open int64) {
	r.t.Helper()
	if n := r.number(`SELECT count(*) FROM tasks WHERE name = 'app.open'`); n != open {
		r.t.Errorf("%d of %d open tasks are left", n, open)
	}
	for _, check := range [][]string{{"audit", "verify"}, {"db", "check"}} {
		if out, err := r.cli(check...); err != nil {
			r.t.Errorf("%s: %v: %s", check, err, out)
		}
	}
	r.stop()
}

func TestAFullDiskIsLeftAgain(t *testing.T) {
	needs.WholeSuite(t)
	r := newDiskRig(t, 256<<20, "--backup-every=0")
	limit := func(size string) bool { _, err := r.cli("disk", "limit", size, "--yes"); return err == nil }
	reserved := func() bool { n := r.bytes(".reserve") >> 20; return n >= 12 && n <= 16 } // a sixteenth of the disk
	var open int64
	send := func() {
		r.await("events are taken", func() bool { return r.offer(fmt.Sprint("open-", open)) })
		open++
	}
	r.await("history has no limit", func() bool { return limit("off") })
	for r.bytes("") < 90<<20 {
		send()
	}

	// A reader keeps more in the log than the usual reserve would let the file grow by.
	db := r.reader()
	pin := testkit.Must(db.Begin())
	r.must(pin.QueryRow("SELECT count(*) FROM meta").Scan(new(int)))
	for r.bytes("-wal") < 45<<20 {
		send()
	}
	r.await("the reserve covers the log", func() bool {
		return r.bytes("")+r.bytes(".reserve") > 4096*r.number("PRAGMA page_count")+8<<20
	})
	r.kill(0)
	r.must(pin.Rollback(), db.Close())
	r.fillDisk(0)
	r.start()
	r.await("users can sign in", func() bool { return r.signIn() == nil })

	r.await("the reserve is back", func() bool { return r.bytes("-wal") == 0 && reserved() })
	size := r.bytes("")
	r.fillDisk(0)
	r.await("a running server takes a limit", func() bool { return limit(fmt.Sprint(size>>20-16, "MiB")) })
	r.await("the space is given back", func() bool { return r.bytes("") <= size-16<<20 && reserved() })

	r.stop()
	r.fillDisk(0)
	r.args = append(r.args, "--agent-history-size-limit=24MiB")
	r.start()
	r.connect()
	send()
	r.await("the reserve is back", reserved)
	t.Logf("the database went from %.0f to %.0f MiB", mib(size), mib(r.bytes("")))
	r.finish(open)
}

// TestSoakOnASmallDisk stores more than its file system holds; with SIGNALBOX_SOAK, at least three times as much and for that
// long. All planes are served meanwhile, backups are made, and only history is deleted.
func TestSoakOnASmallDisk(t *testing.T) {
	needs.WholeSuite(t)
	size, fills, length := int64(192<<20), int64(1), soakLength(t, 0)
	if length > 0 {
		size, fills = (256+16*int64(length.Minutes()))<<20, 3 // what is never deleted grows too
	}
	r := newDiskRig(t, size, "--backup-every=3s")
	others := newSoakLoad(t, r.process)
	backups := map[time.Time]bool{}
	protected := map[string]int64{"audit_log": 0, "room_items": 0, "archive_jobs": 0}
	var open, rejected, pruned int64
	for round, begun := 0, time.Now(); pruned < fills*size || len(backups) < 2 || time.Since(begun) < length; round++ {
		served := make(chan error, 1)
		go func(ctx context.Context) {
			served <- errors.Join(others.talk(ctx, 2*time.Second), others.archive(ctx, round), others.command(ctx, round), others.read(ctx, round), r.signIn())
		}(t.Context())
		// A fast machine can store tasks quicker than they are deleted, by more than this disk has to spare for a backup.
		// So once enough is stored, the backups get a steady load instead of a flood.
		isFlood := pruned < fills*size || time.Since(begun) < length
		for once := true; once || isFlood && len(served) == 0; once = false {
			r.await("events are taken", func() bool {
				taken := r.offer(fmt.Sprint("open-", open))
				if !taken {
					rejected++
				}
				return taken
			})
		}
		open++
		var status shape.Status
		r.must(<-served, r.api.API(t.Context(), "GET", "/status", nil, nil, &status))
		if at := status.Backup.LastAt; at != nil && pruned > 0 {
			backups[at.Std()] = true
		}
		for table, had := range protected {
			if protected[table] = r.number("SELECT count(*) FROM " + table); protected[table] <= had {
				t.Fatalf("%s has %d rows after %d", table, protected[table], had)
			}
		}
		if time.Since(begun) > length+10*soakPatience {
			t.Fatalf("only %.0f MiB pruned and %d backups made: %+v", mib(pruned), len(backups), status)
		}
		pruned = r.number(`SELECT coalesce(max(CAST(value AS TEXT) ->> 'bytes'), 0) FROM meta WHERE key = 'history_evicted'`)
	}
	t.Logf("%.0f MiB pruned on a disk of %.0f, %d backups, %d batches held back; %v", mib(pruned), mib(size), len(backups), rejected, others)
	r.must(others.close())
	r.finish(open)
}
