package api

import (
	"signalbox/appliance/room/timeline"
	"signalbox/transport/api/shape"
)

func (a *API) listRoomRuns(c *call) ([]shape.RoomRun, error) {
	ctx, by, r, err := a.inRoom(c)
	if err != nil {
		return nil, err
	}
	runs, err := a.Rooms.Timeline.Runs(ctx, by, r.No)
	if err != nil {
		return nil, err
	}
	return each(runs, showRoomRun), a.mayHear(ctx, by, r)
}

func showRoomRun(r *timeline.Order) shape.RoomRun {
	return shape.RoomRun{ID: r.ID.String(), Agent: shape.Named{ID: r.AgentID.String(), Name: r.AgentName}, MessageID: r.MessageID.String(),
		ThreadID: r.ThreadID.String(), StartedAt: shape.Time(r.StartedAt), MayStop: r.MayCancel}
}

func (a *API) stopRoomRun(c *call) (none, error) {
	ctx, by, r, err := a.inRoom(c)
	if err != nil {
		return none{}, err
	}
	id, err := c.pathID("run")
	if err != nil {
		return none{}, err
	}
	if err := a.mayHear(ctx, by, r); err != nil {
		return none{}, err
	}
	return none{}, a.Rooms.Timeline.CancelOrder(ctx, by, r.No, id)
}
