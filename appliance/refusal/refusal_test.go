package refusal

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
)

func TestBookForgetsWhatIsMendedOrOld(t *testing.T) {
	c := clock.NewFake(time.Unix(1e9, 0))
	b, peer := NewBook(c, func(Refusal) {}), uuid.New()
	for _, remote := range []string{"host-1", "host-2", "host-2"} {
		b.Note(Refusal{Peer: peer, Remote: remote})
		b.Note(Refusal{Remote: remote})
	}
	b.Admitted(peer, "host-1")
	if got := b.Explain(peer, "a"); len(got) != 1 || !strings.Contains(got[0], "host-2") {
		t.Errorf("with one of two machines mended: %q", got)
	}
	if got := b.ExplainUnknown("a", nil); len(got) != 1 || strings.Contains(got[0], "host-") {
		t.Errorf("unknown callers: %q", got)
	}
	seen := c.Now().Add(time.Second)
	if got := b.ExplainUnknown("a", &seen); got != nil {
		t.Errorf("for a peer that was seen since: %q", got)
	}
	c.Advance(keptFor + time.Second)
	if got := append(b.Explain(peer, "a"), b.ExplainUnknown("a", nil)...); got != nil {
		t.Errorf("after an hour: %q", got)
	}
}

func TestBookIsBounded(t *testing.T) {
	b, peer := NewBook(clock.System(), func(Refusal) {}), uuid.New()
	for range maxPeers + 10 {
		b.Note(Refusal{Peer: uuid.New()})
	}
	for i := range 2 * maxOfPeer {
		b.Note(Refusal{Peer: peer, Remote: fmt.Sprint(i)})
	}
	if len(b.peers) != maxPeers || len(b.peers[peer]) != maxOfPeer {
		t.Errorf("%d peers, %d refusals of one", len(b.peers), len(b.peers[peer]))
	}
}
