package slack

import (
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/room/bridge/chat"
)

const maxRecent = 20

// cursor is how far a channel has been delivered.
type cursor struct {
	// Read is the timestamp up to which the history has been read. Events do not move it: they come in any order, or not at all.
	Read string `json:"read"`
	// Paired is where Read began. Slack may still retry the events of earlier messages.
	Paired string `json:"paired"`
	// Recent has the last delivered messages. The history shows no deletions, so these are looked up.
	Recent []delivered `json:"recent,omitempty"`
	// Sent is the same for the bot's own messages.
	Sent []delivered `json:"sent,omitempty"`
	// Postponed has the changes that were acknowledged during a download, and may not have been delivered.
	Postponed []change `json:"postponed,omitempty"`

	threadGapAnnounced bool // not stored, since each outage is a new gap
}

type delivered struct {
	ID     string `json:"id"`
	Thread string `json:"thread,omitempty"`
	User   string `json:"user"`
}

func (c cursor) String() string {
	text, _ := json.Marshal(c) // strings always encode
	return string(text)
}

func (c *cursor) note(e chat.Event) {
	switch e.Kind {
	case chat.Posted:
		c.Recent = withLast(c.Recent, delivered{e.MessageID, e.ThreadID, e.Sender.ID})
	case chat.Deleted:
		c.forget(func(d delivered) bool { return d.ID == e.MessageID })
	}
}

func (c *cursor) noteSent(m *message) {
	c.Sent = withLast(c.Sent, delivered{ID: m.Timestamp, Thread: m.threadID()})
}

func withLast(list []delivered, last delivered) []delivered {
	list = slices.DeleteFunc(list, func(d delivered) bool { return d.ID == last.ID })
	list = append(list, last)
	return list[max(0, len(list)-maxRecent):]
}

func (c *cursor) forget(matches func(delivered) bool) {
	c.Recent = slices.DeleteFunc(c.Recent, matches)
	c.Sent = slices.DeleteFunc(c.Sent, matches)
}

// watched lists the messages whose deletion is looked for.
func (c *cursor) watched() []delivered { return slices.Concat(c.Recent, c.Sent) }

// timestamp writes a time as Slack does. The width is fixed, so timestamps compare as strings.
func timestamp(t time.Time) string { return fmt.Sprintf("%010d.%06d", t.Unix(), t.Nanosecond()/1000) }

func justBefore(ts string) string { return timestamp(timeOf(ts).Add(-time.Microsecond)) }

func timeOf(timestamp string) time.Time {
	micros, _ := strconv.ParseInt(strings.Replace(timestamp, ".", "", 1), 10, 64) // a malformed one counts as old
	return time.UnixMicro(micros).UTC()
}
