package daemonhost

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/daemonconfig"
)

func TestACommandFailsIfAnyPartOfItDoes(t *testing.T) {
	for command, want := range map[string]string{
		"echo rows | gzip > db.gz":     "",
		"(exit 3) | gzip > db.gz":      "exit status 3",
		"(exit 4); echo more > second": "exit status 4",
		"no-such-dumper":               "exit status 127",
	} {
		dir := t.TempDir()
		err := runBefore(t.Context(), daemonconfig.Root{Path: dir, Before: command}, filepath.Join(dir, "log"))
		if (err == nil) != (want == "") || err != nil && !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %q", command, err, want)
		}
	}
}

func TestAStoppedCommandLeavesNoChild(t *testing.T) {
	dir := t.TempDir()
	pipe := filepath.Join(dir, "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() {
		ended <- runBefore(ctx, daemonconfig.Root{Path: dir, Before: "tail -f /dev/null > pipe & wait"}, filepath.Join(dir, "log"))
	}()
	fromChild := testkit.Must(os.Open(pipe))
	defer fromChild.Close()
	stop()
	testkit.Must(io.ReadAll(fromChild)) // ends only with the child
	if err := <-ended; err == nil {
		t.Error("it has succeeded")
	}
}
