package roomrunner

import (
	"testing"

	"signalbox/appliance/kit/secret"
)

func TestOutputLosesEscapeSequences(t *testing.T) {
	j := job{runner: &runner{}, token: secret.NewText("run-token")}
	j.Client.Token = secret.NewText("agent-key")
	for output, want := range map[string]string{
		"\x1b[?25l\x1b[1;38:5:9mred\x1b(B\x1b[m a[0m\x1b":      "red a[0m",
		"\x1b]0;title\a\x1b]8;;target\x1b\\link\x1b]8;;\x1b\\": "link",
		"run-\x1b[31mtoken agent\x00-key":                      "[redacted] [redacted]",
	} {
		if got := j.clean(output); got != want {
			t.Errorf("%q became %q, want %q", output, got, want)
		}
	}
}
