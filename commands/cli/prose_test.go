package cli

import (
	"testing"
	"time"
)

func TestProseShowsLocalTimesOnATerminal(t *testing.T) {
	const sentence = "It was sent at 2027-01-01T01:22:20.049746Z (5 min ago)."
	const command = "Run `tasks --since 2027-01-01T01:22:20Z`, or restore with --as-of 2027-01-01T01:22:20Z"
	for _, c := range []struct {
		terminal   bool
		text, want string
	}{
		{true, sentence, "It was sent at 2027-01-01 02:22:20 (5 min ago)."},
		{false, sentence, sentence},
		{true, command, command},
	} {
		o := NewOptions(Stdio{IsTerminal: c.terminal}, Assets{})
		o.Now = func() time.Time { return time.Unix(0, 0).In(time.FixedZone("CET", 3600)) }
		if got := o.Out.Prose(c.text); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
