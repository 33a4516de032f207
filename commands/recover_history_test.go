package commands

import (
	"strings"
	"testing"
)

func TestHistoryIsAskedForOnlyOnATerminal(t *testing.T) {
	for _, c := range []struct {
		terminal, yes bool
		named, want   string
		exit          int
	}{
		{terminal: true, want: "1a2b3c4d"},
		{terminal: true, yes: true, exit: ExitConflict},
		{exit: ExitConflict},
		{terminal: true, named: "mistyped", exit: ExitNotFound},
	} {
		var said strings.Builder
		o := newOptions(Stdio{In: strings.NewReader(" 1a2b3c4d\n"), InIsTerminal: c.terminal, Out: &said, Err: &said}, Assets{})
		got, err := o.chooseHistory(nil, c.named, c.yes)
		if got != c.want || exitCode(err) != c.exit || !strings.Contains(said.String(), "NEWEST DATA") {
			t.Errorf("%+v: %q, %v after %q", c, got, err, said.String())
		}
	}
}
