package input

import (
	"testing"
	"time"
)

func TestATimeIsTakenBackAsItWasShown(t *testing.T) {
	berlin, _ := Zone("Europe/Berlin")
	now := time.Date(2027, 1, 9, 12, 0, 0, 0, berlin)
	for text, want := range map[string]string{
		"9 Jan, 11:03:22":                  "2027-01-09T10:03:22Z",
		"9 jan 11:03":                      "2027-01-09T10:03:00Z",
		"30 Sept, 14:03:22":                "2026-09-30T12:03:22Z",
		"2 Jan 15:04:05 UTC":               "2027-01-02T15:04:05Z",
		"3 March 2025":                     "2025-03-03T22:59:59.999999Z",
		"25 Oct 2026, 02:30:00 CEST":       "2026-10-25T00:30:00Z",
		"25 Oct 2026, 02:30:00 CET":        "2026-10-25T01:30:00Z",
		"9 Jun 2026, 14:03:22.25 CEST":     "2026-06-09T12:03:22.25Z",
		"9 Jun 2026 at 14:03:22 GMT-4":     "2026-06-09T18:03:22Z",
		"9 Jun 2026, 14:03:22 GMT+5:30":    "2026-06-09T08:33:22Z",
		"9 Jun 2026, 14:03:22 +0545":       "2026-06-09T08:18:22Z",
		"9\u00a0Jun 2026, 14:03:22 GMT+12": "2026-06-09T02:03:22Z",
		"5 min ago":                        "2027-01-09T10:55:00Z",
		"3 days ago":                       "2027-01-06T11:00:00Z",
		"just now":                         "2027-01-09T11:00:00Z",
		"9 Jun 2026, 14:03:22 EST":         "",
		"31 Jun, 14:03:22":                 "",
		"9 Foo, 14:03:22":                  "",
		"9 Jan, 25:03":                     "",
		"999999999 days ago":               "",
	} {
		got, err := AsOfNear(text, now)
		if (err != nil) != (want == "") || err == nil && got.UTC().Format(time.RFC3339Nano) != want {
			t.Errorf("%q is %v (%v), want %q", text, got.UTC(), err, want)
		}
	}
}
