package shape

import "testing"

func TestAScrubIsCalledQueuedOnlyIfThatIsKnown(t *testing.T) {
	earlier := &Scrub{EndedAt: &Time{}}
	for _, c := range []struct {
		name, resource, change string
		scrub                  *Scrub
		want                   bool
	}{
		{"a copy that only its job has read", "tree:1", "changed", &Scrub{}, true},
		{"a folder that may be a source", "tree:1", "changed", earlier, false},
		{"a touched folder", "tree:1", "touched", earlier, true},
		{"a torrent", "1", "changed", earlier, true},
	} {
		x := Copy{ResourceID: c.resource, SinceRead: &c.change, Complete: true, Scrub: c.scrub}
		if got := x.ScrubQueued(); got != c.want {
			t.Errorf("%s: %v", c.name, got)
		}
	}
}
