package archive

import (
	"testing"

	"signalbox/commands/cli"
)

func TestArchiveLabelsChangeOnlyOnATerminal(t *testing.T) {
	t.Parallel()
	for terminal, want := range map[bool]string{true: "corrupt", false: "rotten"} {
		if got := archiveLabel(cli.NewOptions(cli.Stdio{IsTerminal: terminal}, cli.Assets{}), "rotten"); got != want {
			t.Errorf("terminal %t: got %q, want %q", terminal, got, want)
		}
	}
}
