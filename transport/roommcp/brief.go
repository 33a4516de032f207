package roommcp

import (
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
)

// Bounds of an order's context, in bytes of JSON. Together they leave room for the event in the smallest result.
const (
	maxInstructionBytes = 8 << 10
	maxThreadBytes      = 16 << 10
)

// maxRemembered bounds each list of a hostMemory. Forgetting only costs a repeat.
const maxRemembered = 1000

// hostMemory is what a session has told its host. It is lost with a restart, and when another host starts in a shared session.
type hostMemory struct {
	returned  map[int64]bool // the mentions of answers, until a later wait settles them; true if one is an order
	lost      map[int64]bool // those that are to be returned again
	cancelled []uuid.UUID
	hasRunner bool

	threads      map[uuid.UUID]time.Time // by conversation: the time of the last order's message
	instructions map[uuid.UUID]string    // by room
}

func newHostMemory() hostMemory {
	m := hostMemory{returned: map[int64]bool{}, lost: map[int64]bool{}}
	m.forgetContext()
	return m
}

func (m *hostMemory) forgetContext() {
	m.threads, m.instructions = map[uuid.UUID]time.Time{}, map[uuid.UUID]string{}
}

func (m *hostMemory) clone() hostMemory {
	return hostMemory{maps.Clone(m.returned), maps.Clone(m.lost), slices.Clone(m.cancelled), m.hasRunner, maps.Clone(m.threads),
		maps.Clone(m.instructions)}
}

func keepLast(ids []uuid.UUID) []uuid.UUID { return ids[max(0, len(ids)-maxRemembered):] }

func (m *hostMemory) noteContext(b *timeline.Brief) {
	if len(m.threads) >= maxRemembered {
		m.forgetContext()
	}
	m.instructions[b.RoomID] = b.Instructions
	if b.Message.At.After(m.threads[b.ConversationID]) {
		m.threads[b.ConversationID] = b.Message.At
	}
}

// eventOrder is the member "order" of a mention's frame.
type eventOrder struct {
	ID             uuid.UUID         `json:"id"`
	Requester      room.RunRequester `json:"requester"`
	ThreadID       uuid.UUID         `json:"thread_id"`
	ConversationID uuid.UUID         `json:"conversation_id"`

	Instructions *string           `json:"instructions,omitempty"` // nil: as before
	Thread       []room.RunMessage `json:"thread"`
	Continues    bool              `json:"continues,omitempty"` // earlier answers had the start of the thread
	Truncated    bool              `json:"truncated,omitempty"` // older messages did not fit
}

// withOrder adds an order to the frame that delivers it, and puts the order's message in the place of a notice.
func (m *hostMemory) withOrder(frame []byte, b *timeline.Brief) ([]byte, error) {
	f, err := parseFrame(room.EventMessage, frame)
	if err != nil {
		return nil, err
	}
	o := eventOrder{ID: b.ID, ThreadID: b.ThreadID, ConversationID: b.ConversationID, Requester: b.Requester}
	if known, ok := m.instructions[b.RoomID]; !ok || known != b.Instructions {
		o.Instructions = new(fitAnnounced(b.Instructions, maxInstructionBytes, "connect_to_room"))
	}
	o.addThread(b, m.threads[b.ConversationID])
	f.frame["order"] = encoded(o)
	if b.IsLater {
		var kind any
		if b.Message.SenderKind == room.KindPlatform {
			kind = room.KindPlatform
		}
		for name, value := range map[string]any{"message_id": b.Message.ID, "sender": b.Message.SenderID, "sender_name": b.Message.Sender,
			"sender_kind": kind} {
			f.payload[name] = encoded(value)
		}
		for _, file := range b.Message.Attachments {
			file.Media = room.MediaHandle(file.Media)
			f.attachments = append(f.attachments, encoded(file))
		}
	}
	return f.with(b.Message.Body, f.attachments), nil
}

// addThread adds the newest messages that fit, of those after a time.
func (o *eventOrder) addThread(b *timeline.Brief, after time.Time) {
	o.Thread, o.Truncated = []room.RunMessage{}, b.Truncated
	space := maxThreadBytes
	for _, m := range slices.Backward(b.Thread) {
		if !m.At.After(after) {
			o.Truncated = false
			break
		}
		m.Body = fitAnnounced(m.Body, maxThreadBytes/2, "read_context")
		if space -= len(encoded(m)) + 1; space < 0 {
			o.Truncated = true
			break
		}
		o.Thread = append(o.Thread, m)
	}
	o.Continues = !after.IsZero()
	slices.Reverse(o.Thread)
}

func fitAnnounced(text string, budget int, tool string) string {
	if fitted := fitText(text, budget); len(fitted) < len(text) {
		return fitted + "\n[cut: " + tool + " has the rest]"
	}
	return text
}
