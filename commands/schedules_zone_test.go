package commands

import (
	"testing"
	"time"

	"signalbox/transport/api/shape"
)

func TestNextRunIsShownInTheSchedulesZone(t *testing.T) {
	at := shape.Time(time.Date(2026, 12, 30, 0, 30, 0, 0, time.UTC))
	for terminal, want := range map[bool]string{true: "2026-12-30 01:30:00 CET", false: "2026-12-30T00:30:00.000000Z"} {
		p := &printer{stdio: Stdio{IsTerminal: terminal}}
		if got := p.whenIn(&at, "Europe/Berlin"); got != want || p.whenIn(nil, "UTC") != "-" {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
