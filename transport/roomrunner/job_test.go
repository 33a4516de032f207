package roomrunner

import (
	"strings"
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

func TestLongOutputIsAttachedWhole(t *testing.T) {
	text := strings.Repeat("é", 1000)
	out := reply{text: text}.withTextAttached(10, 333)
	joined := ""
	for _, f := range out.files {
		joined += string(f.content)
	}
	if joined != text || out.body() != "ééééé\n\n(The full output is attached.)" {
		t.Errorf("%d bytes attached to %q", len(joined), out.body())
	}
}

func TestFailureDetailHasNoKeys(t *testing.T) {
	j := job{runner: &runner{}, token: secret.NewText("run-token"), diagnostics: "hunter22 refused in /home/ann"}
	j.Client.Token = secret.NewText("agent-key")
	j.Env = []string{"HOME=/home/ann", "MODEL_API_KEY=hunter22"}
	got := j.detail(failure("failed"))
	if got != "failed\n[redacted] refused in /home/ann" {
		t.Error(got)
	}
}
