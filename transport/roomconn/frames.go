package roomconn

import (
	"encoding/json"
	"fmt"

	"github.com/google/uuid"

	"signalbox/appliance/room/feed"
	"signalbox/transport"
	"signalbox/transport/roomhttp"
)

// The control frames (rooms D.1).
const (
	frameState    = "connection_state"
	frameGap      = "gap"
	frameEvicted  = "evicted"
	frameChanged  = "subscription_changed"
	frameReleased = "room_released"
	frameRefused  = "refused"
)

// pingFrame is every ping there is (rooms C.3).
var pingFrame = []byte(`{"event":"ping","data":{}}`)

// clientInfo echoes what the client declared.
type clientInfo struct {
	Speaks   *int    `json:"speaks"`
	Accepts  *int    `json:"accepts"`
	Artifact *string `json:"artifact"`
	Version  *string `json:"version"`
}

// stateData is the first frame of every stream (rooms D.2).
type stateData struct {
	ConnectionID string              `json:"connection_id"`
	AgentID      uuid.UUID           `json:"agent_id"`
	Generation   int64               `json:"generation"`
	Scope        string              `json:"scope"`
	Filter       string              `json:"filter"`
	SpawnCapable bool                `json:"spawn_capable"`
	Rooms        []uuid.UUID         `json:"rooms"`
	Cursor       int64               `json:"cursor"`
	Position     position            `json:"position"`
	Protocol     int                 `json:"protocol"`
	Heartbeat    json.RawMessage     `json:"heartbeat_interval_seconds"`
	Server       roomhttp.ServerInfo `json:"server"`
	Client       clientInfo          `json:"client"`
}

// gapData says that events are missing (rooms D.3, E.5).
type gapData struct {
	From            int64       `json:"from_sequence"`
	ResumedAt       int64       `json:"resumed_at"`
	ResumedPosition position    `json:"resumed_position"`
	Rooms           []uuid.UUID `json:"rooms"`
	AllRooms        bool        `json:"all_rooms"`
	Reason          string      `json:"reason"`
}

// gapOf is a gap as every transport tells it.
func gapOf(g *feed.Gap) gapData {
	data := gapData{From: g.From, ResumedAt: g.ResumedAt, ResumedPosition: positionAt(g.ResumedAt), Rooms: someRooms(g.Rooms),
		AllRooms: g.AllRooms, Reason: reasonRetained}
	if g.Reset {
		data.Reason = reasonReset
	}
	return data
}

type evictedData struct {
	Code   string     `json:"code"`
	Reason string     `json:"reason"`
	RoomID *uuid.UUID `json:"room_id"`
}

type changedData struct {
	Rooms  []uuid.UUID `json:"rooms"`
	Reason string      `json:"reason"`
}

// reasonChanged is the one reason a subscription_changed has ever had.
const reasonChanged = "subscription updated"

type releasedData struct {
	RoomID    uuid.UUID `json:"room_id"`
	SessionID *string   `json:"session_id"`
}

type refusedData struct {
	Status int `json:"status"`
	Detail any `json:"detail"`
}

// someRooms makes an empty list of nothing: clients read rooms as a list.
func someRooms(ids []uuid.UUID) []uuid.UUID {
	if ids == nil {
		return []uuid.UUID{}
	}
	return ids
}

// encoder writes frames in the form of one transport.
type encoder struct {
	controlForm string // for the name and the JSON of a frame without a number
	// event appends a domain event.
	event func(e feed.Event, dst []byte, m *feed.Missed) []byte
}

var (
	// socketFrames encodes frames for the WebSocket: one JSON object each (rooms D.1).
	socketFrames = encoder{`{"event":"%s","data":%s}`, func(e feed.Event, dst []byte, m *feed.Missed) []byte { return e.AppendFrame(dst, m) }}
	// streamFrames are Server-Sent Events with bare line feeds (rooms G.1). JSON keeps line ends inside of strings escaped, so
	// the data is one line.
	streamFrames = encoder{"event: %s\ndata: %s\n\n", func(e feed.Event, dst []byte, m *feed.Missed) []byte { return e.AppendSSE(dst, m) }}
)

// control is a frame without a number.
func (e encoder) control(name string, data any) ([]byte, error) {
	body, err := transport.EncodeJSON(data)
	if err != nil {
		return nil, err
	}
	return fmt.Appendf(nil, e.controlForm, name, body), nil
}

// keepalive is written on a stream that has been silent for a while (rooms G.1).
var keepalive = []byte(": keepalive\n\n")
