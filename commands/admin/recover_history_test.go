package admin

import (
	"strings"
	"testing"

	"signalbox/commands/cli"
)

func TestHistoryIsAskedForOnlyOnATerminal(t *testing.T) {
	for _, c := range []struct {
		terminal, yes bool
		named, want   string
		exit          int
	}{
		{terminal: true, want: "1a2b3c4d"},
		{terminal: true, yes: true, exit: cli.ExitConflict},
		{exit: cli.ExitConflict},
		{terminal: true, named: "mistyped", exit: cli.ExitNotFound},
	} {
		var said strings.Builder
		o := cli.NewOptions(cli.Stdio{In: strings.NewReader(" 1a2b3c4d\n"), InIsTerminal: c.terminal, Out: &said, Err: &said}, cli.Assets{})
		got, err := chooseHistory(o, nil, c.named, c.yes)
		if got != c.want || cli.ExitCode(err) != c.exit || !strings.Contains(said.String(), "NEWEST DATA") {
			t.Errorf("%+v: %q, %v after %q", c, got, err, said.String())
		}
	}
}
