package roomapi

import (
	"fmt"
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/appliance/room/timeline"
	"signalbox/transport/roomhttp"
)

// roomID reads the id of a room; a text that is none names no room.
func roomID(text string) (uuid.UUID, error) {
	id, err := uuid.Parse(text)
	if err != nil {
		return id, fault.New(fault.NotFound, "room %.80q: no such room", text)
	}
	return id, nil
}

func needRoom(v *string) (uuid.UUID, error) {
	text, err := roomhttp.Need("room_id", v)
	if err != nil {
		return uuid.Nil, err
	}
	return roomID(text)
}

// message posts without a connection (rooms H.8).
func (s *Server) message(w http.ResponseWriter, r *http.Request, a room.Agent) error {
	var in struct {
		RoomID   *string `json:"room_id"`
		Content  *string `json:"content"`
		ThreadID *string `json:"thread_id"`
	}
	if err := roomhttp.Decode(r, &in); err != nil {
		return err
	}
	content, err := roomhttp.Need("content", in.Content)
	if err != nil {
		return err
	}
	id, err := needRoom(in.RoomID)
	if err != nil {
		return err
	}
	d := timeline.Draft{Actor: a.Actor(), RoomID: id, Body: content, ThreadID: optional.Value(in.ThreadID), TxnID: r.Header.Get(HeaderTxn)}
	if err := readRun(r, &d); err != nil {
		return err
	}
	posted, err := s.svc.Timeline.Post(r.Context(), d)
	if err != nil {
		return err
	}
	return roomhttp.Answer(w, r, map[string]any{"ok": true, "event_id": posted.Item.ID})
}

// typing has nobody to tell: bridges do not relay it (rooms H.8).
func (s *Server) typing(w http.ResponseWriter, r *http.Request, a room.Agent) error {
	var in struct {
		RoomID *string `json:"room_id"`
		Typing *bool   `json:"is_typing"`
	}
	if err := roomhttp.Decode(r, &in); err != nil {
		return err
	}
	if _, err := roomhttp.Need("is_typing", in.Typing); err != nil {
		return err
	}
	id, err := needRoom(in.RoomID)
	if err != nil {
		return err
	}
	if _, err := s.svc.Media.Member(r.Context(), a.Actor(), id); err != nil {
		return err
	}
	return roomhttp.Answer(w, r, map[string]bool{"ok": true})
}

// The states a session reports of itself (rooms H.8), and bounds of what comes with them.
var runtimeStates = map[string]bool{"working": true, "awaiting-input": true, "idle": true}

const (
	maxCapabilities   = 32
	maxCapabilityName = 64
)

func (s *Server) runtimeState(w http.ResponseWriter, r *http.Request, a room.Agent) error {
	var in struct {
		RoomID       *string         `json:"room_id"`
		State        *string         `json:"state"`
		ThreadID     *string         `json:"thread_id"`
		Anchor       *string         `json:"anchor_event_id"`
		Deeplink     *string         `json:"deeplink_url"`
		Detail       *string         `json:"detail"`
		Capabilities map[string]bool `json:"control_capabilities"`
	}
	if err := roomhttp.Decode(r, &in); err != nil {
		return err
	}
	state, err := roomhttp.Need("state", in.State)
	if err != nil {
		return err
	}
	if !runtimeStates[state] {
		return &roomhttp.ShapeError{Msg: "body.state: must be working, awaiting-input or idle"}
	}
	if len(in.Capabilities) > maxCapabilities {
		return &roomhttp.ShapeError{Msg: fmt.Sprintf("body.control_capabilities: must have at most %d entries", maxCapabilities)}
	}
	for name := range in.Capabilities {
		if len(name) > maxCapabilityName {
			return &roomhttp.ShapeError{Msg: fmt.Sprintf("body.control_capabilities: a name must have at most %d bytes", maxCapabilityName)}
		}
	}
	id, err := needRoom(in.RoomID)
	if err != nil {
		return err
	}
	no, err := s.svc.Media.Member(r.Context(), a.Actor(), id)
	if err != nil {
		return err
	}
	s.svc.Connections.SetRuntimeState(a.No, no, state, in.Capabilities)
	return roomhttp.Answer(w, r, map[string]bool{"ok": true})
}
