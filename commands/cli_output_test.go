package commands

import (
	"strings"
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

func TestTablesShowLocalTimesOnATerminalOnly(t *testing.T) {
	t.Parallel()
	at := shape.Time(time.Date(2030, 1, 2, 23, 4, 5, 678901000, time.UTC))
	for terminal, want := range map[bool]string{true: "2030-01-03 01:04:05  -\n", false: "2030-01-02T23:04:05.678901Z  -\n"} {
		var out strings.Builder
		o := newOptions(Stdio{Out: &out, IsTerminal: terminal}, Assets{})
		o.now = func() time.Time { return at.Std().In(time.FixedZone("", 2*60*60)) }
		if err := o.out.table(nil, [][]string{{o.out.when(&at), o.out.when(nil)}}); err != nil || out.String() != want {
			t.Errorf("terminal %t: table %q, %v; want %q", terminal, &out, err, want)
		}
		out.Reset()
		if err := o.out.document(newDoc("at", at)); err != nil || !strings.Contains(out.String(), `"2030-01-02T23:04:05.678901Z"`) {
			t.Errorf("terminal %t: JSON %q, %v; want the time in UTC", terminal, &out, err)
		}
	}
}
