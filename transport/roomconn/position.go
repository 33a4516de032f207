package roomconn

import (
	"encoding/json"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/feed"
)

// position is a place in the stream, by source. It is an object whatever the client declared: the runtime of revision 9
// throws on a number in a gap, opens again where it was and meets the same gap for ever.
type position map[string]int64

// The sources. All our events are the agent's own, so a room's number is always 0.
const (
	sourceOwn  = "s"
	sourceRoom = "r:"
)

// positionAt is the position of a cursor. It can name rooms, because some clients reject a start that lacks theirs.
func positionAt(cursor int64, rooms ...uuid.UUID) position {
	p := position{sourceOwn: cursor}
	for _, id := range rooms {
		p[sourceRoom+id.String()] = 0
	}
	return p
}

// eventFor is the event as a client of that declaration gets it.
func eventFor(d connection.Declaration, e *feed.Event) feed.Event {
	if d.ReadsPositions() {
		return e.Positioned()
	}
	return *e
}

// parseStartAt reads head or a position. One without the agent's own source starts at the head too.
func parseStartAt(text string) (head bool, after int64, err error) {
	if text == "head" {
		return true, 0, nil
	}
	var entries map[string]json.RawMessage
	if json.Unmarshal([]byte(text), &entries) != nil || entries == nil {
		return false, 0, fault.Field("start_at", `must be head or a position such as {"s":41}, got %q`, clipText(text))
	}
	head = true
	for source, raw := range entries {
		n, ok := parseNumber(string(raw))
		switch {
		case !ok:
			return false, 0, fault.Field("start_at", "%q must be a whole number from 0 to 2^53-1", clipText(source))
		case source == sourceOwn:
			head, after = false, n
		case !strings.HasPrefix(source, sourceRoom) || source == sourceRoom:
			return false, 0, fault.Field("start_at", "a source must be s or r:<room id>, got %q", clipText(source))
		}
	}
	return head, after, nil
}
