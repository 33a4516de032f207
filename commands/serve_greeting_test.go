package commands

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/commands/cli"
)

// serveOnce runs serve on a terminal and ends it when it is ready. It returns what it wrote.
func serveOnce(t *testing.T, data string, args ...string) (code int, out, talk string) {
	t.Helper()
	schema, err := os.ReadFile("../schema.sql")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	reader, writer := io.Pipe()
	var errs bytes.Buffer
	done := make(chan int, 1)
	go func() {
		opts := cli.NewOptions(cli.Stdio{In: strings.NewReader(""), Out: writer, Err: &errs, IsTerminal: true,
			Env: []string{"SIGNALBOX_DATA_DIR=" + data}}, cli.Assets{Schema: string(schema), Version: "1.2.3"})
		code := execute(ctx, opts, append([]string{"serve", "--log-level", "warn"}, args...))
		_ = writer.Close()
		done <- code
	}()
	var lines strings.Builder
	for s := bufio.NewScanner(reader); s.Scan(); {
		lines.WriteString(s.Text() + "\n")
		if strings.HasPrefix(s.Text(), "Signalbox is ready at http://") {
			cancel()
		}
	}
	code = <-done
	return code, lines.String(), errs.String()
}

// The first key is told at the first start that becomes ready, however many failed before it, and never again.
func TestFirstKeyIsToldAtTheFirstReadyStart(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	data := appliancetest.ShortDir(t)
	for range 2 {
		code, out, talk := serveOnce(t, data, "--listen", taken.Addr().String())
		if code != cli.ExitConflict || !strings.Contains(talk, "hint: choose another address with --listen") || out != "" {
			t.Fatalf("on a port in use: exit code %d: %s%s", code, out, talk)
		}
	}
	key, err := os.ReadFile(filepath.Join(data, "admin.key"))
	if err != nil {
		t.Fatal(err)
	}
	code, out, talk := serveOnce(t, data, "--listen", "127.0.0.1:0")
	if code != cli.ExitOK || !strings.Contains(out, "  "+string(key)) || !strings.Contains(out, "Next, in another terminal:") {
		t.Errorf("the first ready start: exit code %d: %s%s", code, out, talk)
	}
	code, out, talk = serveOnce(t, data, "--listen", "127.0.0.1:0")
	if code != cli.ExitOK || !strings.HasPrefix(out, "Signalbox is ready at http://127.0.0.1:") || strings.Contains(out, "z4k_") {
		t.Errorf("a later start: exit code %d: %s%s", code, out, talk)
	}
	for _, want := range []string{"/console/in#", "ssh -L ", "console link --data-dir "} { // the console has no admin yet
		if !strings.Contains(out, want) {
			t.Errorf("a later start lacks %q: %s", want, out)
		}
	}
}

func TestSecondServerOnADataDirectoryIsRefused(t *testing.T) {
	t.Parallel()
	data := appliancetest.ShortDir(t)
	serveForTest(t, data)
	code, _, talk := serveOnce(t, data, "--listen", "127.0.0.1:0")
	if code != cli.ExitConflict || !strings.Contains(talk, "in use by process ") || !strings.Contains(talk, "--data-dir") {
		t.Errorf("exit code %d: %s", code, talk)
	}
	if _, err := os.Lstat(filepath.Join(data, "greeting.due")); err == nil {
		t.Error("the refused start left a mark")
	}
}

func TestSwitchSettingsNeedNoValue(t *testing.T) {
	t.Parallel()
	root := newRootCommand(cli.NewOptions(cli.Stdio{}, cli.Assets{}))
	serve, _, err := root.Find([]string{"serve"})
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, key := range config.Keys() {
		if key.Kind == "boolean" {
			found++
			if err := serve.ParseFlags([]string{"--" + key.Flag}); err != nil {
				t.Errorf("--%s: %v", key.Flag, err)
			}
		}
	}
	if found == 0 {
		t.Error("no setting is a switch")
	}
}
