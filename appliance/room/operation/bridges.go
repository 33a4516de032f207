package operation

import (
	"github.com/google/uuid"

	"signalbox/appliance/room/bridge"
)

type listedBridge struct {
	ID                uuid.UUID     `json:"id"`
	Type              string        `json:"type"`
	DisplayName       string        `json:"display_name"`
	Status            bridge.Status `json:"status"`
	IsDefault         bool          `json:"is_default"`
	CanCreateChannels bool          `json:"can_create_channels"`
}

func (r *request) listBridges() (any, error) {
	list := []listedBridge{}
	if r.svc.Bridges == nil {
		return list, nil
	}
	bridges, err := r.svc.Bridges.List(r.ctx, r.actor)
	for _, b := range bridges {
		list = append(list, listedBridge{ID: b.ID, Type: b.Kind, DisplayName: b.Name, Status: b.Status})
	}
	return list, err
}

func (r *request) withBridgeGuests(list []participant, roomNo int64) ([]participant, error) {
	if r.svc.Bridges == nil {
		return list, nil
	}
	guests, err := r.svc.Bridges.Guests(r.ctx, roomNo)
	for _, g := range guests {
		list = append(list, participant{ID: g.ParticipantID(), Name: g.Name, Type: "user"})
	}
	return list, err
}
