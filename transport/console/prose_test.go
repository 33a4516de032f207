package console

import "testing"

func TestProseFindsCodeAndTimes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"At 2026-03-01T12:00:00.5Z (3 s ago) it left.": "At [12:00] it left.",
		"Until 2026-03-01T13:00:00Z (in 2 days)":       "Until [13:00]",
		"Run `signalbox status`, or `not":              "Run {signalbox status}, or `not",
		"No date: 2026-13-41T12:00:00Z (3 s ago)":      "No date: 2026-13-41T12:00:00Z (3 s ago)",
	} {
		got := ""
		for _, p := range prose(text) {
			if got += p.Text; p.Code != "" {
				got += "{" + p.Code + "}"
			} else if p.At != nil {
				got += p.At.Format("[15:04]")
			}
		}
		if got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
}
