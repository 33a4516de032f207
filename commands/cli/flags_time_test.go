package cli

import (
	"testing"
	"time"
)

func TestDurationsAreRead(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{"0": 0, "0s": 0, "30s": 30 * time.Second, "1h30m": 90 * time.Minute, "1.5h": 90 * time.Minute,
		"250ms": 250 * time.Millisecond, "2d": 48 * time.Hour, "1d12h": 36 * time.Hour, "0d": 0, "106751d": 106751 * 24 * time.Hour} {
		if got, err := ParseDuration(text); got != want || err != nil {
			t.Errorf("%q is %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "1", "d", "1.5d", "-1s", "-1d", "1d-1h", "1d+1h", "1h1d", "5 m", "1w", "106752d", "106751d24h", "99999999999d",
		"9999999h9999999h", "week", "1d2"} {
		if got, err := ParseDuration(text); err == nil {
			t.Errorf("%q was read as %v", text, got)
		}
	}
	now := time.Date(2026, 3, 10, 0, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{"1d12h": now.Add(-36 * time.Hour), "90s": now.Add(-90 * time.Second),
		"2026-03-10": now, "2026-03-10 02:00+02": now, "2026-03-10T00:00": now,
		"2026-01-01T00:00:00+01:00": time.Date(2025, 12, 31, 23, 0, 0, 0, time.UTC)} {
		if got, err := TimeBound("--since", text, now); got != want.Format(time.RFC3339) || err != nil {
			t.Errorf("--since %q is %v, %v; want %v", text, got, err, want)
		}
	}
}

func TestParseSince(t *testing.T) {
	t.Parallel()
	at := time.Date(2030, 3, 10, 12, 0, 0, 0, time.UTC)
	for text, want := range map[string]string{
		"15m": "2030-03-10T11:45:00Z", "2h": "2030-03-10T10:00:00Z", "7d": "2030-03-03T12:00:00Z",
		"2029-01-01T00:00:00+02:00": "2028-12-31T22:00:00Z",
	} {
		got, err := TimeBound("--since", text, at)
		if err != nil || got != want {
			t.Errorf("%s: %v %v, want %s", text, got, err, want)
		}
	}
	for _, text := range []string{"soon", "-5m", "2029", "d", "-1d"} {
		if got, err := TimeBound("--since", text, at); err == nil {
			t.Errorf("%q is taken as %s", text, got)
		}
	}
}
