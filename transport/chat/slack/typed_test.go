package slack

import (
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/room"
	"signalbox/transport/chat/chattest"
)

func TestAProgramGetsWhatWasTyped(t *testing.T) {
	address := regexp.MustCompile("https?://[^\\s`|]+")
	checked := 0
	for seed := range uint64(20000) {
		typed := chattest.Typed(seed)
		source := address.ReplaceAllString(escape(typed), "<$0>") // as Slack delivers it
		if hasFormatting(source) {
			continue
		}
		checked++
		markdown, _ := toMarkdown(source, nil)
		if got := room.Unescape(markdown); got != typed {
			t.Fatalf("seed %d: %q became %q by way of %q", seed, typed, got, markdown)
		}
	}
	if checked < 15000 {
		t.Errorf("only %d texts have no formatting", checked)
	}
}

// hasFormatting finds what Slack shows as bold, struck, quoted or a block of code, which Markdown spells otherwise.
func hasFormatting(source string) bool {
	for line := range strings.SplitSeq(source, "\n") {
		for i := 0; i < len(line); i += max(1, len(opaqueAt(line, i))) {
			if line[i] != '_' && emphasisEnd(line, i) > 0 {
				return true
			}
		}
	}
	return strings.Count(source, fence) > 1 || strings.Contains("\n"+source, "\n&gt;")
}
