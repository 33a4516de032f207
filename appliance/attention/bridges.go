package attention

import (
	"signalbox/appliance/attention/condition"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/room/bridge"
)

// bridges gives names and errors, which can name private channels, only to admins of rooms.
func (v survey) bridges() error {
	by := v.query.InRooms
	failing, err := bridge.Failures(v.tx)
	for _, b := range failing {
		c := Concern{ID: b.ID, Name: human.ShortID(b.ID.String()), Since: b.FailingSince}
		if by != nil && by.Admin && !by.PublicOnly {
			c.Name, c.Detail = b.Name, b.Error
		}
		v.add(condition.BridgeFailing, c)
	}
	return err
}
