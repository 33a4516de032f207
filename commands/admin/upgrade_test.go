package admin

import (
	"testing"
	"time"
)

func TestDayAndTime(t *testing.T) {
	t.Parallel()
	tuesday := time.Date(2026, 12, 22, 14, 2, 0, 0, time.UTC)
	for days, want := range map[int]string{3: "Tuesday 14:02 UTC (3d ago)", 7: "Tuesday 22 December 2026 14:02 UTC"} {
		if got := dayAndTime(tuesday, tuesday.AddDate(0, 0, days)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
