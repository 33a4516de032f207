package commands

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
	"signalbox/store/storetest"
)

// serveAgain runs `serve` on a directory that has been served before, where no welcome tells that it is ready.
func serveAgain(t *testing.T, data string, flags ...string) {
	t.Helper()
	schema, err := os.ReadFile("../schema.sql")
	if err != nil {
		t.Fatal(err)
	}
	address := filepath.Join(appliancetest.ShortDir(t), "n")
	notify, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: address, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var talk bytes.Buffer
	done := make(chan int, 1)
	go func() {
		opts := cli.NewOptions(cli.Stdio{In: strings.NewReader(""), Out: io.Discard, Err: &talk,
			Env: []string{"SIGNALBOX_DATA_DIR=" + data, "NOTIFY_SOCKET=" + address}}, cli.Assets{Schema: string(schema), Version: "1.2.3"})
		done <- execute(ctx, opts, append([]string{"serve", "--listen", "127.0.0.1:0", "--log-level", "warn"}, flags...))
	}()
	t.Cleanup(func() {
		cancel()
		code := <-done
		_ = notify.Close()
		if code != cli.ExitOK {
			t.Errorf("serve ended with exit code %d: %s", code, &talk)
		}
	})
	_ = notify.SetReadDeadline(time.Now().Add(2 * time.Minute))
	buf := make([]byte, 512)
	for {
		n, err := notify.Read(buf)
		if err != nil {
			t.Fatalf("serve never became ready: %v", err)
		}
		if strings.Contains(string(buf[:n]), "READY=1") {
			return
		}
	}
}

// A backup taken from a running appliance brings the state of its time back, with a new epoch and a whole audit chain;
// what was there before the restore is kept.
func TestRestoredBackupIsServed(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	file := filepath.Join(t.TempDir(), "copy.db")
	names := func(t *testing.T) string {
		t.Helper()
		var agents struct{ Items []struct{ Name string } }
		runJSON(t, r, cli.ExitOK, &agents, "agents", "list")
		var out []string
		for _, a := range agents.Items {
			out = append(out, a.Name)
		}
		return strings.Join(out, " ")
	}
	var before, after struct{ Status struct{ Epoch string } }
	t.Run("back up", func(t *testing.T) {
		serveForTest(t, r.dir)
		var minted, copied struct{}
		runJSON(t, r, cli.ExitOK, &minted, "agents", "mint", "kept")
		runJSON(t, r, cli.ExitOK, &copied, "backup", file)
		runJSON(t, r, cli.ExitOK, &minted, "agents", "mint", "lost")
		runJSON(t, r, cli.ExitOK, &before, "status")
	})
	var restored struct{ Restore struct{ Path, Kept string } }
	runJSON(t, r, cli.ExitOK, &restored, "restore", file, "--yes")
	if restored.Restore.Path != filepath.Join(r.dir, "signalbox.db") || restored.Restore.Kept == "" {
		t.Errorf("restored %+v", restored)
	}
	t.Run("serve the backup", func(t *testing.T) {
		serveAgain(t, r.dir)
		if got := names(t); got != "kept" {
			t.Errorf("agents after the restore: %s", got)
		}
		runJSON(t, r, cli.ExitOK, &after, "status")
		if after.Status.Epoch == "" || after.Status.Epoch == before.Status.Epoch {
			t.Errorf("epoch %q after %q", after.Status.Epoch, before.Status.Epoch)
		}
		var verified struct{ Verify struct{ OK bool } }
		runJSON(t, r, cli.ExitOK, &verified, "audit", "verify")
		if !verified.Verify.OK {
			t.Error("the audit chain is broken")
		}
	})
	var again struct{}
	runJSON(t, r, cli.ExitOK, &again, "restore", restored.Restore.Kept, "--yes")
	t.Run("serve what was kept", func(t *testing.T) {
		serveAgain(t, r.dir)
		if got := names(t); got != "kept lost" && got != "lost kept" {
			t.Errorf("agents of the former database: %s", got)
		}
	})
}

// Damage ends a check with exit code 1, and a damaged file is not restored.
func TestDamageIsFound(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	file := filepath.Join(t.TempDir(), "copy.db")
	t.Run("back up", func(t *testing.T) {
		serveForTest(t, r.dir)
		var copied struct{}
		runJSON(t, r, cli.ExitOK, &copied, "backup", file)
	})
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	clear(content[len(content)/2 : len(content)/2+8192])
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	database := filepath.Join(r.dir, "signalbox.db")
	before, err := os.ReadFile(database)
	if err != nil {
		t.Fatal(err)
	}
	var refused struct{ Error struct{ Message string } }
	runJSON(t, r, cli.ExitFailed, &refused, "restore", file, "--yes")
	if !strings.Contains(refused.Error.Message, "damaged") {
		t.Errorf("refused with %q", refused.Error.Message)
	}
	if now, err := os.ReadFile(database); err != nil || string(now) != string(before) {
		t.Errorf("a refused restore changed the database (%v)", err)
	}
	if err := os.WriteFile(database, content, 0o600); err != nil {
		t.Fatal(err)
	}
	var found struct {
		Check struct {
			OK       bool
			Problems []string
		}
	}
	runJSON(t, r, cli.ExitFailed, &found, "db", "check")
	if found.Check.OK || len(found.Check.Problems) == 0 {
		t.Errorf("found %+v", found)
	}
	if err := os.WriteFile(database, before, 0o600); err != nil {
		t.Fatal(err)
	}
	serveAgain(t, r.dir)
	runJSON(t, r, cli.ExitDegraded, &struct{}{}, "status")
	runJSON(t, r, cli.ExitOK, &struct{}{}, "healthcheck")
	runJSON(t, r, cli.ExitOK, &found, "db", "check")
	runJSON(t, r, cli.ExitOK, &struct{}{}, "status")
}

func TestRestoreBringsAttachmentsBack(t *testing.T) {
	t.Parallel()
	r, from := &run{dir: appliancetest.ShortDir(t)}, t.TempDir()
	name := filepath.Join("2c", "f24dba5fb0a30e26e83b2ac5b9e29e1b161e5c1fa7425e73043362938b9824")
	kept := filepath.Join(from, "signalbox-20270301T020000Z.media", name)
	file := filepath.Join(from, "signalbox-20270301T020000Z.db")
	storetest.WriteEmpty(t, file)
	if err := errors.Join(os.MkdirAll(filepath.Dir(kept), 0o700), os.WriteFile(kept, []byte("hello"), 0o600)); err != nil {
		t.Fatal(err)
	}
	runJSON(t, r, cli.ExitOK, &struct{}{}, "restore", file, "--yes")
	if content, err := os.ReadFile(filepath.Join(r.dir, "media", name)); string(content) != "hello" {
		t.Errorf("%q, %v", content, err)
	}
}

// A server in a sandbox or a container has other files under the same names.
func TestServerThatSeesOtherFilesIsNotTakenAtItsWord(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	socket, err := net.Listen("unix", filepath.Join(r.dir, "signalbox.sock"))
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: socket, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if strings.HasSuffix(req.URL.Path, "/verify") {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = io.WriteString(w, "{}")
	})}}
	server.Start()
	defer server.Close()
	absent := "/" + rand.Text() + ".db"
	for _, c := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"/tmp" + absent}, cli.ExitFailed, "deleted when it stops"},
		{[]string{"/var/tmp" + absent}, cli.ExitFailed, "deleted when it stops"},
		{[]string{absent}, cli.ExitOK, "this command sees no such file"},
		{[]string{"verify", "backup_test.go"}, cli.ExitNotFound, "the server does not see this file"},
		{[]string{"verify"}, cli.ExitNotFound, "backups create"},
	} {
		opts, _, talk := r.options("", false)
		if code := execute(t.Context(), opts, append([]string{"backup"}, c.args...)); code != c.code || !strings.Contains(talk.String(), c.says) {
			t.Errorf("%v: exit code %d, want %d: %s", c.args, code, c.code, talk)
		}
	}
}
