package e2e

import (
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"

	"signalbox/appliance/appliancetest"
)

// happenings are the writes and log messages of an appliance, in the order in which they came.
type happenings struct {
	mu   sync.Mutex
	list []string
}

func (h *happenings) add(what string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.list = append(h.list, what)
}

// Write takes a line of the log.
func (h *happenings) Write(line []byte) (int, error) {
	var entry struct{ Message string }
	err := json.Unmarshal(line, &entry)
	h.add("log: " + entry.Message)
	return len(line), err
}

// wantInOrder looks for each prefix after the one before it, and forgets what has happened. Background work may come between.
func (h *happenings) wantInOrder(t *testing.T, prefixes ...string) {
	t.Helper()
	h.mu.Lock()
	defer h.mu.Unlock()
	rest := h.list
	for _, prefix := range prefixes {
		i := slices.IndexFunc(rest, func(what string) bool { return strings.HasPrefix(what, prefix) })
		if i < 0 {
			t.Errorf("%q is missing or out of order:\n%s", prefix, strings.Join(h.list, "\n"))
			break
		}
		rest = rest[i+1:]
	}
	h.list = nil
}

// The order of start, drain and close is behaviour: it decides what a crash in between leaves behind.
func TestOrderOfStopAndStart(t *testing.T) {
	t.Parallel()
	var h happenings
	s := appliancetest.Start(t, frozen(), appliancetest.FromNothing(), appliancetest.WithLog(&h))
	s.Faults.OnQueued(func(op string) { h.add("write: " + op) })
	m := s.Mint("a")
	ws := dial(t, m.Config)
	s.Issue(m, "cancel-task", cancelFields("t-0"))
	command(t, ws)
	holders := roleHolders(t, s)
	h.wantInOrder(t, "log: master secret created", "log: created the token for archive daemons")

	stopUnder(t, s, holders)
	h.wantInOrder(t,
		"log: shutting down",
		"log: session closed", // of the worker and of the room agent
		"log: session closed",
		"write: rooms.keep_connections", // with the last cursors of their streams
		"log: stopped",
	)

	s.Restart()
	h.wantInOrder(t,
		"write: rooms.recover_begin",
		"write: stamp", // the epoch is settled
		"write: rooms.keep_connections",
		"write: inventory restart",
		"write: fail interrupted previews",
		"write: rescue commands",
		"write: reset workers",
	)
}
