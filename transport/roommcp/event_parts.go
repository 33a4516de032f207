package roommcp

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"unicode/utf8"

	"signalbox/appliance/room"
	"signalbox/appliance/room/feed"
)

// An event that is too large for one result comes in several waits, each with a piece of its text and then of its attachments. The
// cursor of such a result points into the event, so that after acknowledges and repeats parts as it does whole events. It consists of
// partCursorBase, a checksum of the event and a position, and stays below 2^53 for hosts written in JavaScript.
const (
	partCursorBase int64 = 1 << 52
	positionBits         = 28
	checksumBits         = 24
)

func isPartCursor(cursor int64) bool { return cursor >= partCursorBase }

// eventPart says which piece of its only event a result has.
type eventPart struct {
	Offset int  `json:"offset"` // in bytes of the text
	Size   int  `json:"size"`
	Last   bool `json:"last"`

	sequence int64
	cursor   int64 // of the next part
}

func (p *eventPart) notice() string {
	if p.Last {
		return "this is the last part of a long event"
	}
	return "this is only a part of a long event: before you answer, call wait_for_messages with this cursor as after until part.last is true"
}

// unfinished is the number of the event if more of it follows, else 0. p may be nil.
func (p *eventPart) unfinished() int64 {
	if p == nil || p.Last {
		return 0
	}
	return p.sequence
}

// resumePoint returns the event that the session has to go on with, and the cursor into it; 0 for none. The lock is held.
func (c *session) resumePoint(after int64) (sequence, cursor int64) {
	switch {
	case c.part == nil:
		return 0, after
	case isPartCursor(after):
		return c.part.sequence, after
	case c.part.Last:
		return 0, 0
	case after < 0, after == c.part.sequence: // the host does not use cursors, or takes them from the ids of events
		return c.part.sequence, c.part.cursor
	}
	return c.part.sequence, 0
}

// restartParts has a new host of a shared session get the parts that its predecessor took. It does so once for an event, or a host
// that starts anew for each call would never get past the first part. The lock is held.
func (c *session) restartParts() {
	sequence := c.part.unfinished()
	if sequence != 0 && sequence != c.restarted {
		c.part, c.restarted = &eventPart{sequence: sequence}, sequence
	}
}

// splitFrame is a frame taken apart, so that its text and attachments can be replaced.
type splitFrame struct {
	frame, data, payload map[string]json.RawMessage
	field, text          string
	attachments          []json.RawMessage
}

func parseFrame(kind room.EventKind, frame json.RawMessage) (f splitFrame, err error) {
	read := func(raw json.RawMessage, into any) {
		if err == nil && raw != nil {
			err = json.Unmarshal(raw, into)
		}
	}
	f.field = "body"
	if kind == room.EventCommand {
		f.field = "args"
	}
	read(frame, &f.frame)
	read(f.frame["data"], &f.data)
	read(f.data["payload"], &f.payload)
	read(f.payload[f.field], &f.text)
	read(f.payload["attachments"], &f.attachments)
	return f, err
}

func (f *splitFrame) with(text string, attachments []json.RawMessage) json.RawMessage {
	f.payload[f.field] = encoded(text)
	if f.attachments != nil {
		f.payload["attachments"] = encoded(attachments)
	}
	f.data["payload"] = encoded(f.payload)
	f.frame["data"] = encoded(f.data)
	return encoded(f.frame)
}

// position counts the bytes of text and then the attachments that lie before a cursor. It is 0 for a cursor that is not one of
// this frame, as after an edit. origin is the cursor of position 0.
func (f *splitFrame) position(cursor int64) (position int, origin int64) {
	checksum := crc32.ChecksumIEEE(fmt.Appendf(nil, "%s %s", f.frame["id"], f.text)) % (1 << checksumBits)
	origin = partCursorBase + int64(checksum)<<positionBits
	at := cursor - origin
	if at < 0 || at >= int64(len(f.text)+len(f.attachments)) || at < int64(len(f.text)) && !utf8.RuneStart(f.text[at]) {
		return 0, origin
	}
	return int(at), origin
}

// cutEvent returns the piece of an event's frame that begins at the cursor and fits the budget.
func cutEvent(e *feed.Event, frame json.RawMessage, cursor int64, budget int) (json.RawMessage, *eventPart, error) {
	f, err := parseFrame(e.Kind, frame)
	if err != nil {
		return nil, nil, fmt.Errorf("split event %d: %w", e.Sequence, err)
	}
	start, origin := f.position(cursor)
	if start > 0 { // it came with the first part
		delete(f.frame, "order")
	}
	offset, end := min(start, len(f.text)), len(f.text)+len(f.attachments)
	budget -= len(f.with("", nil))
	text := fitText(f.text[offset:], budget)
	budget -= len(encoded(text))
	attachments := []json.RawMessage{}
	next := start + len(text)
	for ; next >= len(f.text) && next < end; next++ {
		a := f.attachments[next-len(f.text)]
		budget -= len(a) + 1
		if budget < 0 && next > start {
			break
		}
		attachments = append(attachments, a)
	}
	part := &eventPart{Offset: offset, Size: len(f.text), Last: next == end, sequence: e.Sequence, cursor: origin + int64(next)}
	return f.with(text, attachments), part, nil
}
