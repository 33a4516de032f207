package frame

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive/wire/valid/validtest"
)

func seeds(f *testing.F) {
	f.Helper()
	envelopes := validtest.Envelopes()
	for _, name := range slices.Sorted(maps.Keys(envelopes)) {
		b, err := Marshal(envelopes[name])
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	for _, s := range []string{"", "{}", " {} ", "[]", "{}{}", `{"a":1,"a":2}`, `{"a":{"b":[{"c":null}]}}`, `{"a":"\ud83d\ude00"}`, `{"a":"\ud83d"}`,
		`{"\u0061":1,"a":2}`, "{\"a\":\"\xff\"}", "\xef\xbb\xbf{}", `{"a":-0.1e+7}`, `{"a":01}`, `{"a":1e}`, `{"a":tru}`, `{"a":"` + strings.Repeat("x", 70) + `"}`,
		strings.Repeat(`{"a":[`, 16) + strings.Repeat("]}", 16), strings.Repeat(`{"a":`, 33) + "1" + strings.Repeat("}", 33)} {
		f.Add([]byte(s))
	}
}

// FuzzDecode holds every input to: no panic; a violation that quotes nothing; and what is accepted comes back from its
// own encoding.
func FuzzDecode(f *testing.F) {
	seeds(f)
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, o := range []Options{
			{From: FromClient}, {From: FromControl}, {From: FromClient, Registered: true}, {From: FromControl, Registered: true},
			{From: FromControl, Registered: true, PeerMinor: 1},
		} {
			got, v := Decode(data, o)
			if v != nil {
				if got != nil || v.Check < 3 || v.Check > 8 || v.Offset > len(data) {
					t.Fatalf("%v, %v", got, v)
				}
				continue
			}
			b, err := Marshal(got.Envelope)
			if err != nil {
				t.Fatal(err)
			}
			again, v := Decode(b, o)
			if v != nil || !proto.Equal(again.Envelope, got.Envelope) || (again.Refusal == nil) != (got.Refusal == nil) && !got.Partial {
				t.Fatalf("%q comes back as %v, %v", data, again, v)
			}
			if Digest(got.Envelope) != Digest(again.Envelope) {
				t.Fatal("two digests of one message")
			}
		}
	})
}
