package commands

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/commands/cli"
)

// typeIn runs a command line, declines its questions, and returns all that it printed.
func typeIn(t *testing.T, terminal bool, env []string, line string) (code int, said string) {
	var all strings.Builder
	stdio := cli.Stdio{In: strings.NewReader(""), Out: &all, Err: &all, IsTerminal: terminal, InIsTerminal: terminal, Env: env}
	return Execute(t.Context(), strings.Fields(line), stdio, cli.Assets{}), all.String()
}

// serveHere runs serve with the default data directory until stop is called. The working directory stays the server's.
func serveHere(t *testing.T, env []string) (stop func()) {
	t.Helper()
	assets := cli.Assets{Schema: string(testkit.Must(os.ReadFile("../schema.sql")))}
	t.Chdir(appliancetest.ShortDir(t))
	ctx, cancel := context.WithCancel(t.Context())
	var served sync.WaitGroup
	served.Go(func() {
		Execute(ctx, []string{"serve", "--listen", "127.0.0.1:0"}, cli.Stdio{Out: io.Discard, Err: io.Discard, Env: env}, assets)
	})
	stop = func() {
		cancel()
		served.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func TestServerLeavesAPointerWhileItRuns(t *testing.T) {
	env := []string{"HOME=" + t.TempDir()}
	o := cli.NewOptions(cli.Stdio{Env: env}, cli.Assets{})
	stop := serveHere(t, env)
	testkit.Eventually(t, "the pointer", func() bool { return len(o.RunningServers()) == 1 })
	if got := o.RunningServers()[0]; got != cli.Absolute("signalbox-data") {
		t.Errorf("it points to %s", got)
	}
	stop()
	if left := testkit.Must(os.ReadDir(o.Stdio.Getenv("HOME") + "/.local/state/signalbox/servers")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func TestCommandsFindTheServerOfAnotherDirectory(t *testing.T) {
	t.Parallel()
	state := t.TempDir()
	pointers := filepath.Join(state, "signalbox", "servers")
	if err := os.MkdirAll(pointers, 0o700); err != nil {
		t.Fatal(err)
	}
	pointTo := func(dir string) string {
		if err := os.Symlink(dir, filepath.Join(pointers, filepath.Base(dir))); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	expect := func(terminal bool, variable, line string, want int, says string) {
		t.Helper()
		code, said := typeIn(t, terminal, []string{"XDG_STATE_HOME=" + state, variable}, line)
		if code != want || !strings.Contains(said, says) || want != cli.ExitOK && strings.Contains(said, "using the server") {
			t.Errorf("%s %s, terminal %t: exit code %d, want %d and %q: %s", variable, line, terminal, code, want, says, said)
		}
	}
	pointTo(appliancetest.ShortDir(t)) // of a killed server
	expect(true, "", "projects list", cli.ExitUnreachable, "is `signalbox serve` running?")

	data := pointTo(appliancetest.Start(t).Config.DataDir)
	expect(true, "", "projects list", cli.ExitOK, "using the server in "+data)
	expect(true, "", "backup "+filepath.Join(t.TempDir(), "copy.db"), cli.ExitOK, "using the server in "+data)
	expect(false, "", "projects list", cli.ExitUnreachable, "add --data-dir "+data)
	expect(true, "SIGNALBOX_DATA_DIR=", "projects list", cli.ExitUnreachable, "is `signalbox serve` running?")
	expect(true, "XDG_STATE_HOME="+t.TempDir(), "projects list", cli.ExitUnreachable, "is `signalbox serve` running?")
	expect(true, "", "config show", cli.ExitOK, `"signalbox-data"`)

	second := pointTo(appliancetest.Start(t).Config.DataDir)
	expect(true, "", "projects list", cli.ExitUnreachable, "--data-dir "+second)
}

func TestServeSaysThatSignalboxHasItsPort(t *testing.T) {
	t.Parallel()
	taken := strings.TrimPrefix(appliancetest.Start(t).URL(), "http://")
	data := filepath.Join(appliancetest.ShortDir(t), "d")
	expect := func(address, hint string) {
		t.Helper()
		if code, _, talk := serveOnce(t, data, "--listen", address); code != cli.ExitConflict || !strings.Contains(talk, "hint: "+hint) {
			t.Errorf("exit code %d, want %q: %s", code, hint, talk)
		}
	}
	expect(taken, "Signalbox is running there already")
	if cli.Exists(data) {
		t.Error("the refused start has created a data directory")
	}
	other := httptest.NewServer(http.NotFoundHandler())
	defer other.Close()
	expect(other.Listener.Addr().String(), "choose another address")
	expect(taken, "Signalbox is running there already") // now with a database
}
