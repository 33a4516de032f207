package cli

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
		o := NewOptions(Stdio{Out: &out, IsTerminal: terminal}, Assets{})
		o.Now = func() time.Time { return at.Std().In(time.FixedZone("", 2*60*60)) }
		if err := o.Out.Table(nil, [][]string{{o.Out.When(&at), o.Out.When(nil)}}); err != nil || out.String() != want {
			t.Errorf("terminal %t: table %q, %v; want %q", terminal, &out, err, want)
		}
		out.Reset()
		if err := o.Out.document(Doc("at", at)); err != nil || !strings.Contains(out.String(), `"2030-01-02T23:04:05.678901Z"`) {
			t.Errorf("terminal %t: JSON %q, %v; want the time in UTC", terminal, &out, err)
		}
	}
}

func TestNextRunIsShownInTheSchedulesZone(t *testing.T) {
	at := shape.Time(time.Date(2026, 12, 30, 0, 30, 0, 0, time.UTC))
	for terminal, want := range map[bool]string{true: "2026-12-30 01:30:00 CET", false: "2026-12-30T00:30:00.000000Z"} {
		p := &Printer{Stdio: Stdio{IsTerminal: terminal}}
		if got := p.WhenIn(&at, "Europe/Berlin"); got != want || p.WhenIn(nil, "UTC") != "-" {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTimesInSentencesAreRelativeOnATerminalOnly(t *testing.T) {
	t.Parallel()
	at := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	for _, tt := range []struct {
		terminal bool
		after    time.Duration
		want     string
	}{
		{false, time.Hour, "2030-01-02T03:04:05.000000Z"},
		{true, 0, "now"},
		{true, 5 * time.Second, "5s ago"},
		{true, 3*time.Minute + 4*time.Second, "3m04s ago"},
		{true, 26 * time.Hour, "26h00m ago"},
		{true, 80 * time.Hour, "3d ago"},
		{true, -90 * time.Second, "in 1m30s"},
	} {
		opts := NewOptions(Stdio{IsTerminal: tt.terminal}, Assets{})
		opts.Now = func() time.Time { return at.Add(tt.after) }
		if got := opts.Out.Relative((*shape.Time)(&at)); got != tt.want {
			t.Errorf("terminal %t, %s later: %q, want %q", tt.terminal, tt.after, got, tt.want)
		}
	}
	if got := NewOptions(Stdio{}, Assets{}).Out.Relative(nil); got != "-" {
		t.Errorf("no time is %q, want -", got)
	}
}

func TestTerminalControlNeverReachesATable(t *testing.T) {
	t.Parallel()
	if got := OneLine("a\x1b[31mb\nc\td\u009b"); got != "a?[31mb c d?" {
		t.Errorf("got %q", got)
	}
	if got := OneLine("cod\u202egpj.exe\u2066\u2028x"); got != "cod?gpj.exe? x" {
		t.Errorf("got %q", got)
	}
	if got := Printable("one\x07\r\ntwo"); got != "one?\ntwo" {
		t.Errorf("got %q", got)
	}
}
