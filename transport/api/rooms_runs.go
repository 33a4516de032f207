package api

import (
	"signalbox/appliance/room/timeline"
	"signalbox/transport/api/shape"
)

func (a *API) listRoomRuns(c *roomCall) ([]shape.RoomRun, error) {
	runs, err := a.Rooms.Timeline.Runs(c.ctx, c.by, c.room.No)
	if err != nil {
		return nil, err
	}
	return each(runs, showRoomRun), a.mayHear(c.ctx, c.by, c.room)
}

func showRoomRun(r *timeline.Order) shape.RoomRun {
	return shape.RoomRun{ID: r.ID.String(), Agent: shape.Named{ID: r.AgentID.String(), Name: r.AgentName}, MessageID: r.MessageID.String(),
		ThreadID: r.ThreadID.String(), StartedAt: shape.Time(r.StartedAt), MayStop: r.MayCancel}
}

func (a *API) stopRoomRun(c *roomCall) (none, error) {
	if err := a.mayHear(c.ctx, c.by, c.room); err != nil {
		return none{}, err
	}
	return none{}, a.Rooms.Timeline.CancelOrder(c.ctx, c.by, c.room.No, c.id("run"))
}
