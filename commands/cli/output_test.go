package cli

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/kit/input"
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

func TestAnExactTimeIsReadBack(t *testing.T) {
	t.Parallel()
	berlin, err := input.Zone("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	repeated := time.Date(2025, 10, 26, 0, 30, 5, 0, time.UTC)
	for want, at := range map[string]time.Time{
		"2025-10-26 02:30:05+02:00":  repeated,
		"2025-10-26 02:30:05+01:00":  repeated.Add(time.Hour),
		"2025-10-27 01:30:05":        repeated.Add(24 * time.Hour),
		"2025-10-27 01:30:05.000001": repeated.Add(24*time.Hour + time.Microsecond),
	} {
		o := NewOptions(Stdio{IsTerminal: true}, Assets{})
		o.Now = func() time.Time { return at.In(berlin) }
		got := o.Out.Exact(shape.Time(at))
		if back, err := input.AsOfNear(got, o.Now()); got != want || !back.Equal(at) {
			t.Errorf("%s is printed as %s, and read as %s: %v", want, got, back, err)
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
