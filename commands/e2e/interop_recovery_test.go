//go:build interop

package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/s3/s3test"
	"signalbox/transport/sim/roomclient"
)

// TestInteropRecovery loses a loaded server twice, and has only the first kit and the bucket each time. Its Celery worker, daemon
// and room client are never touched.
func TestInteropRecovery(t *testing.T) {
	t.Parallel()
	bucket := s3test.Real(t)
	settings := filepath.Join(t.TempDir(), "signalbox.toml")
	testkit.NoError(t, os.WriteFile(settings, fmt.Appendf(nil, "[agent]\ndisk_free_warning = 0\n[backup]\nlitestream_replica = 's3://%s/replica'\n"+
		"[offsite]\nbucket = %[1]q\nendpoint = %q\naccess_key_id = %q\nsecret_access_key = %q\n",
		bucket.Bucket, bucket.Endpoint, bucket.AccessKeyID, bucket.SecretAccessKey), 0o600))
	w := &disaster{litestream: "--litestream=" + buildLitestream(t), bucket: bucket,
		rig: newRigOf(t, &rig{transport: overWS, tools: findTools(t), engine: "celery", serverArgs: []string{"--config", settings}}, true)}
	w.kit = w.server.saveKit()
	newDaemonProcess(t, w.server, "nas", nil).start()
	w.openRoom()
	w.server.prints("", "schedules", "create", "often", "--task", "app.add", "--args", "[1, 2]", "--every", "5s", "--engine", "celery")
	w.peersWork()

	// The replica falls behind, so the backup is taken.
	w.replicate("replica/", "--config", settings).stop()
	testkit.NoError(t, os.Remove(settings))
	stop := w.load()
	behind := time.Now()
	w.eventually("a later second", func() (bool, any) { return time.Since(behind) > time.Second, nil })
	safe := w.posted.Load()
	w.server.backUpTo(bucket)
	w.loseAndRecover("offsite", safe, stop)

	old := newProcess(t, w.server.binary)
	stop = w.load()
	w.peersWork()
	safe = w.posted.Load()
	replicating := w.replicate("replica-2/")
	w.loseAndRecover("litestream", safe, func() {
		_ = syscall.Kill(-replicating.cmd.Process.Pid, syscall.SIGKILL)
		stop()
		<-replicating.done
		onHost(t, "rsync", "-a", "--no-specials", "--exclude=serve.log", w.server.dir+"/", old.dir)
	})
	w.peersWork()
	w.replicate("replica-3/")
	w.eventually("the replica is checked", func() (bool, any) {
		out, _ := w.server.cli("status", "--json")
		return bytes.Contains(out, []byte(`"replica":"current"`)), string(out)
	})

	// The second machine comes back.
	old.start()
	w.eventually("the old server knows", func() (bool, any) {
		out, _ := old.cli("status")
		return bytes.Contains(out, []byte("taken over")), string(out)
	})
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if out, _ := old.withPassphrase(ctx, "backups", "replicate", w.litestream).CombinedOutput(); !bytes.Contains(out, []byte("taken over")) {
		t.Errorf("its Litestream: %s", out)
	}
}

type disaster struct {
	*rig
	bucket                *s3test.Server
	kit, litestream, room string
	posted                atomic.Int64 // position of the last acknowledged message
	heard, gaps           atomic.Int64
}

func (w *disaster) api(method, path string, body, out any) {
	w.t.Helper()
	testkit.NoError(w.t, w.server.target().API(w.t.Context(), method, path, nil, body, out))
}

// openRoom connects a client, which uploads a file.
func (w *disaster) openRoom() {
	var made struct {
		ID    string
		Agent struct{ ID uuid.UUID }
		Key   string `json:"api_key"`
	}
	w.api("POST", "/room-agents", map[string]any{"name": "helper", "open": true}, &made)
	w.api("POST", "/rooms", map[string]any{"name": "plaza", "agent_ids": []uuid.UUID{made.Agent.ID}}, &made)
	w.room = "/rooms/" + made.ID
	web := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	req := testkit.Must(http.NewRequest("POST", w.server.url+"/agents/"+made.Agent.ID.String()+w.room+"/media",
		strings.NewReader("--b\r\nContent-Disposition: form-data; name=files; filename=a.txt\r\n\r\nthe attachment\r\n--b--\r\n")))
	req.Header = http.Header{"Authorization": {"Bearer " + made.Key}, "Content-Type": {"multipart/form-data; boundary=b"}}
	testkit.NoError(w.t, testkit.Must(web.Do(req)).Body.Close())
	client := &roomclient.Client{Open: roomclient.Current(uuid.NewString()),
		Config: roomclient.Config{Endpoint: w.server.url, Token: secret.NewText(made.Key), AgentID: made.Agent.ID, HTTP: web},
		Handler: roomclient.Handler{
			Event: func(context.Context, roomclient.Frame) error { w.heard.Add(1); return nil },
			Gap:   func(context.Context, roomclient.Gap) error { w.gaps.Add(1); return nil }}}
	client.Open.Scope = "all"
	var running sync.WaitGroup
	running.Go(func() { client.Run(w.t.Context()) })
	w.t.Cleanup(running.Wait)
}

func (w *disaster) post() int64 {
	var said struct{ Item shape.Item }
	w.api("POST", w.room+"/messages", map[string]string{"body": "@helper hello", "request_id": uuid.NewString()}, &said)
	return said.Item.Position
}

// load posts up to 50 messages a second.
func (w *disaster) load() (stop func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	api := w.server.target().API
	w.posted.Store(w.post())
	var running sync.WaitGroup
	running.Go(func() {
		for ; ctx.Err() == nil; <-time.After(20 * time.Millisecond) {
			var said struct{ Item shape.Item }
			if api(ctx, "POST", w.room+"/messages", nil, map[string]string{"body": "load", "request_id": uuid.NewString()}, &said) == nil {
				w.posted.Store(said.Item.Position)
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// replicate returns once the replica has the database as it was at the call.
func (w *disaster) replicate(folder string, args ...string) *daemon {
	d := w.startDaemon("litestream", w.server.binary, []string{}, append(args, "backups", "replicate", w.litestream, "--data-dir", w.server.dir)...)
	w.eventually("Litestream writes "+folder, func() (bool, any) { return len(w.bucket.Names(folder)) > 0, nil })
	return d
}

func (w *disaster) peersWork() {
	begun, task, heard := time.Now(), newTask("app.add", 1, 2), w.heard.Load()
	w.send(task)
	w.eventually("the worker reports", func() (bool, any) { got := w.tasks()[task.ID]; return got.State == "success", got })
	w.eventually("the daemon is connected", func() (bool, any) {
		var all shape.Page[shape.Daemon]
		w.look(&all, "daemons", "list")
		return len(all.Items) == 1 && all.Items[0].Attached, all
	})
	w.eventually("the room client hears", func() (bool, any) { w.post(); return w.heard.Load() > heard, nil })
	w.t.Logf("all peers work after %v", time.Since(begun).Round(time.Millisecond))
}

// loseAndRecover wants the messages up to safe back.
func (w *disaster) loseAndRecover(source string, safe int64, afterKill func()) {
	for i := range 50 {
		w.send(newTask("app.add", i, 1))
	}
	more := w.posted.Load() + 100
	w.eventually("more messages", func() (bool, any) { return w.posted.Load() > more, nil })
	gone, gaps := w.server, w.gaps.Load()
	gone.kill(0)
	died := time.Now()
	afterKill()
	testkit.NoError(w.t, os.RemoveAll(gone.dir))
	w.recoverFromACopy(source)
	w.eventually("a scheduled run comes due", func() (bool, any) { return time.Since(died) > 5*time.Second, nil })

	w.server = newProcess(w.t, gone.binary)
	w.server.listen = gone.listen
	begun, cmd := time.Now(), w.server.withPassphrase(w.t.Context(), "recover", w.kit, w.litestream, "--yes", "--json")
	cmd.Stderr = w.t.Output()
	var report struct {
		Source    string
		LostAfter time.Time `json:"lost_after"`
		Due       []any
	}
	out, err := cmd.Output()
	testkit.NoError(w.t, err, json.Unmarshal(out, &report))
	w.server.start()
	took, back := time.Since(begun), w.post()-1
	w.t.Logf("by %s: serving after %v; lost %d messages, at most %v", source, took.Round(time.Millisecond), w.posted.Load()-back,
		died.Sub(report.LostAfter).Round(time.Millisecond))
	if report.Source != source || len(report.Due) == 0 || back < safe || testkit.FilesWith(w.t, w.server.dir+"/media", "the attachment") == nil {
		w.t.Fatalf("want %s, held work, the attachment and %d messages; got %d: %s", source, safe, back, out)
	}
	w.server.prints("often", "held", "list")
	w.server.prints("", "held", "skip", "--all", "--yes")
	w.server.prints("", "audit", "verify")
	w.eventually("the room client is told of the gap", func() (bool, any) { return w.gaps.Load() > gaps, nil })
}

// recoverFromACopy wants a download of the bucket to give the same source, with its settings. The claim goes to another store.
func (w *disaster) recoverFromACopy(source string) {
	disk := w.t.TempDir()
	for _, name := range w.bucket.Names("") {
		path := filepath.Join(disk, name)
		testkit.NoError(w.t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, w.bucket.Get(name), 0o600))
	}
	cmd := newProcess(w.t, w.server.binary).withPassphrase(w.t.Context(), "recover", w.kit, w.litestream, "--from", disk, "--yes", "--json")
	cmd.Env, cmd.Stderr = append(cmd.Env, s3test.Mock(w.t).Env()...), w.t.Output()
	out, err := cmd.Output()
	for _, want := range []string{`"source":"` + source, disk, `"settings_from":"backup"`, `"pruning_paused":false`, `"missing_attachments":0`} {
		if !bytes.Contains(out, []byte(want)) {
			w.t.Fatalf("want %s in %s: %v", want, out, err)
		}
	}
}

// packageRecovery loses all of the service but its second disk, and recovers over a new installation that has started once.
func packageRecovery(r *throwaway) {
	const (
		install = "dpkg -i " + newDeb + "; "
		typing  = "cd /tmp; echo a long passphrase | "
		units   = "signalbox signalbox-litestream"
	)
	r.sh(install + editConfig + `; install /mnt/litestream /usr/bin; install -d -o signalbox /srv/disk
printf '[agent]\ndisk_free_warning = 0\n[backup]\ndir = "/srv/disk/backups"\nlitestream_replica = "file:///srv/disk/replica"\n' >>/etc/signalbox/signalbox.toml
install -d -o signalbox /srv/disk/backups; cd /etc/systemd/system
for unit in ` + units + `; do mkdir $unit.service.d; printf '[Service]\nReadWritePaths=/srv/disk\n' >$unit.service.d/disk.conf; done
systemctl daemon-reload; systemctl enable --now signalbox; ` + asService + "backups create")
	r.sh(typing + "signalbox recovery-kit save kit.age")
	task, master := r.work(asService, "before"), r.sh("cat /etc/signalbox/secret.key")
	replicates := func(to string) {
		r.sh("systemctl enable --now " + units + "; until find /srv/disk/" + to + " -name '*.ltx' 2>/dev/null | grep .; do " +
			"systemctl -q is-active signalbox-litestream || { journalctl -u signalbox-litestream; exit 1; }; sleep 0.2; done")
	}
	replicates("replica")
	r.sh("dpkg --purge signalbox; rm -r /etc/signalbox /var/lib/signalbox; " + install + "systemctl start signalbox")

	r.sh(typing+"signalbox recover kit.age --yes 2>&1 || true", "stop the server first")
	r.sh("systemctl stop signalbox; "+typing+"signalbox recover kit.age --yes 2>&1", "secret.key.before-recovery-", "systemctl enable --now "+units)
	r.isFreshlySetUp()
	r.same("find /var/lib/signalbox ! -user signalbox; cat /etc/signalbox/secret.key", master)
	replicates("replica-2")
	r.runs("v9.0.0")
	r.sh(asService+"secret check; "+asService+"tasks show --project before "+task, task)
}
