package queues

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/commands/cli"
)

func TestMintedFileIsItsOwnersAlone(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "a.env")
	f, err := cli.CreatePrivate(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("mode %v, %v", info.Mode(), err)
	}
	if _, err := cli.CreatePrivate(path); cli.ExitCode(err) != cli.ExitConflict {
		t.Errorf("made again: %v", err)
	}
}

// Readers of env files differ on quotes, so nothing in one is quoted.
func TestEnvFilesHoldNoQuotes(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	if err := writeEnvironment(&b, cli.FormatEnv, cli.EnvList{{"A", "x=1"}, {"B", "it's"}}); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(b.String(), "\n")
	if lines[0] != "A=x=1" || !strings.HasPrefix(lines[1], "# B is left out") || strings.Contains(b.String(), "export") {
		t.Errorf("got %s", &b)
	}
}
