package commands

import (
	"context"
	"os"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/commands/cli"
)

// stopOnOutput ends a command as soon as it has printed something.
type stopOnOutput struct {
	text string
	stop func()
}

func (s *stopOnOutput) Write(p []byte) (int, error) {
	s.text += string(p)
	s.stop()
	return len(p), nil
}

func TestDemoOnAMacSaysWhyItHasNoArchive(t *testing.T) {
	needs.Time(t)
	t.Setenv("TMPDIR", appliancetest.ShortDir(t))
	schema, err := os.ReadFile("../schema.sql")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var stderr strings.Builder
	out := &stopOnOutput{stop: stop}
	opts := cli.NewOptions(cli.Stdio{Out: out, Err: &stderr}, cli.Assets{Schema: string(schema)})
	opts.GOOS = "darwin"
	code := execute(ctx, opts, []string{"demo"})
	if code != cli.ExitOK || !strings.Contains(out.text, "/console/in#") || !strings.Contains(out.text, "runs only on Linux") {
		t.Errorf("exit code %d: %s%s", code, out.text, &stderr)
	}
}

func TestDemoRefusesADataDirectory(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	code := Execute(t.Context(), []string{"demo", "--data-dir", t.TempDir()}, cli.Stdio{Out: &out, Err: &out}, cli.Assets{})
	if code != cli.ExitUsage || !strings.Contains(out.String(), "--data-dir: the demo runs its own server") {
		t.Errorf("exit code %d: %s", code, &out)
	}
}
