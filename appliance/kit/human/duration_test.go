package human

import (
	"testing"
	"time"
)

func TestDurationFormats(t *testing.T) {
	for d, want := range map[time.Duration][7]string{
		0:                         {"0s", "0s", "0 ms", "0s", "0s", "0s", "0 ms"},
		1500 * time.Millisecond:   {"1.5s", "1.5s", "1 s", "2s", "1s", "1s", "1.5 s"},
		90 * time.Second:          {"1m30s", "1m30s", "90 s", "1m30s", "1m30s", "1m30s", "1.5 min"},
		10 * time.Minute:          {"10m", "10m", "10 min", "10m", "10m0s", "10m00s", "10 min"},
		time.Hour + 5*time.Second: {"1h0m5s", "1h5s", "60 min", "1h", "1h0m5s", "1h00m", "1 h"},
		200 * time.Minute:         {"3h20m", "3h20m", "3 h", "3h20m", "3 hours", "3h20m", "3.3 h"},
		60 * time.Hour:            {"60h", "60h", "2 days", "3 days", "2 days", "2d", "2.5 days"},
	} {
		got := [7]string{Duration(d), CompactDuration(d), Span(d), RoundedSpan(d), FlooredSpan(d), Elapsed(d), DecimalSpan(d.Seconds())}
		if got != want {
			t.Errorf("%s: %q, want %q", d, got, want)
		}
	}
}

func TestRelative(t *testing.T) {
	for d, want := range map[time.Duration]string{0: "now", time.Second: "now", -time.Second: "1s ago", 90 * time.Second: "in 1m30s"} {
		if got := Relative(d); got != want {
			t.Errorf("%s: %q, want %q", d, got, want)
		}
	}
}

func TestDurationsAreWrittenShort(t *testing.T) {
	t.Parallel()
	for d, want := range map[time.Duration]string{5 * time.Minute: "5m", time.Hour: "1h", 90 * time.Minute: "1h30m", 10 * time.Second: "10s",
		70 * time.Second: "1m10s", 20 * time.Minute: "20m", 48 * time.Hour: "48h", 10 * time.Hour: "10h", time.Millisecond: "1ms", 0: "0s"} {
		if got := Duration(d); got != want {
			t.Errorf("%v is written %q, want %q", d, got, want)
		}
	}
}
