package matrix

import (
	"strings"
	"testing"

	"golang.org/x/net/html"

	"signalbox/appliance/room"
	"signalbox/transport/chat/chattest"
)

func TestAProgramGetsWhatWasTyped(t *testing.T) {
	for seed := range uint64(20000) {
		typed := chattest.Typed(seed)
		if got := room.Unescape(fromPlain(typed)); got != typed {
			t.Fatalf("seed %d: %q became %q", seed, typed, got)
		}

		// HTML keeps no runs of spaces.
		line := strings.Join(strings.Fields(typed), " ")
		source, want := html.EscapeString(line), line
		if seed%2 == 0 {
			source += ` <code>\.</code> <a href="https://x.test/\.">https://x.test/\.</a> ` + source
			want += " `\\.` https://x.test/\\. " + line
		}
		markdown, _ := fromHTML(source)
		if got := room.Unescape(markdown); got != want {
			t.Fatalf("seed %d: formatted, %q became %q", seed, want, got)
		}
	}
}
