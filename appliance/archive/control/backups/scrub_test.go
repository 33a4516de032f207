package backups

import (
	"testing"
	"time"

	"signalbox/appliance/archive/control/copies"
)

func TestAScrubCoversAllHashesInPartsOfTenMinutes(t *testing.T) {
	for _, c := range []struct{ bytes, rate, parts int64 }{
		{0, 20 << 20, 1}, {1 << 30, 20 << 20, 1}, {1 << 40, 20 << 20, 88}, {1 << 40, 0, 18}, {1 << 50, 64 << 10, hashes},
	} {
		s, b := New(Options{Scrubs: copies.Settings{Rate: c.rate}}), &Backup{Progress: Progress{Newest: Snapshot{Bytes: c.bytes}}}
		var pass Pass
		first, parts := time.Unix(1, 0), int64(0)
		for isLast := false; !isLast; parts++ {
			part := s.nextPart(b, pass)
			if part.From != pass.Next || part.To != 0 && part.To <= part.From || part.To >= hashes {
				t.Fatalf("%+v: %v follows %d", c, part, pass.Next)
			}
			isLast = pass.advance(part, first.Add(time.Duration(parts)))
		}
		if parts != c.parts || !pass.Began.Equal(first) {
			t.Errorf("%+v: %d parts, as of %v", c, parts, pass.Began)
		}
	}
}
