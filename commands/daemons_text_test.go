package commands

import "testing"

func TestArchiveLabelsChangeOnlyOnATerminal(t *testing.T) {
	t.Parallel()
	for terminal, want := range map[bool]string{true: "corrupt", false: "rotten"} {
		if got := newOptions(Stdio{IsTerminal: terminal}, Assets{}).archiveLabel("rotten"); got != want {
			t.Errorf("terminal %t: got %q, want %q", terminal, got, want)
		}
	}
}
