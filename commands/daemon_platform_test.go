package commands

import (
	"strings"
	"testing"
)

func TestTheDaemonRefusesOnAMac(t *testing.T) {
	t.Parallel()
	for _, sub := range newDaemonCommand(newOptions(Stdio{}, Assets{})).Commands() {
		var out strings.Builder
		opts := newOptions(Stdio{Out: &out, Err: &out}, Assets{})
		opts.goos = "darwin"
		code := opts.execute(t.Context(), []string{"daemon", sub.Name()})
		if code != 1 || out.String() != "signalbox: the archive daemon runs only on Linux\n" {
			t.Errorf("%s: exit code %d: %s", sub.Name(), code, &out)
		}
	}
}
