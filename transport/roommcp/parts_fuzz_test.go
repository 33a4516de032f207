package roommcp

import (
	"strings"
	"testing"
	"unicode/utf8"

	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
)

// Whatever a host sends as part or after, it gets an error or a piece that fits.
func FuzzParts(f *testing.F) {
	f.Add("€\x01\"", "", int64(0))
	f.Add("abc", partAfter([]byte(`"a`)), int64(4))
	f.Add("€", "-1-", int64(1))
	f.Fuzz(func(t *testing.T, unit, part string, position int64) {
		text := strings.Repeat(strings.ToValidUTF8(unit, "?")+".", 1+3000/(len(unit)+1))
		window := resultWindow{budget: envelopeBytes + 200, part: part, repeatable: true}
		if got, _, _ := window.cut(encoded(text)); len(got) > window.budget || !utf8.Valid(got) {
			t.Fatalf("part %q: %q", part, got)
		}
		frame := []byte(`{"id":1,"data":{"payload":{"args":` + string(encoded(text)) + `}}}`)
		whole, err := parseFrame(room.EventCommand, frame)
		if err != nil {
			t.Fatal(err)
		}
		_, origin := whole.position(0)
		got, at, err := cutEvent(&feed.Event{Kind: room.EventCommand}, frame, origin+position, 200)
		if err != nil || len(got) > 200 {
			t.Fatalf("%s, %v", got, err)
		}
		piece, err := parseFrame(room.EventCommand, got)
		if err != nil || piece.text == "" || !strings.HasPrefix(text[at.Offset:], piece.text) {
			t.Fatalf("%s at %d, %v", got, at.Offset, err)
		}
	})
}
