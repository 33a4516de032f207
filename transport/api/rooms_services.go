package api

import (
	"context"
	"errors"
	"strings"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge"
	"signalbox/appliance/room/connection"
	"signalbox/appliance/room/directory"
	"signalbox/appliance/room/feed"
	"signalbox/appliance/room/grant"
	"signalbox/appliance/room/identity"
	"signalbox/appliance/room/media"
	"signalbox/appliance/room/question"
	"signalbox/appliance/room/reading"
	"signalbox/appliance/room/revision"
	"signalbox/appliance/room/timeline"
)

// RoomServices are what the routes of the rooms plane speak to. All are needed.
type RoomServices struct {
	Identity    *identity.Identity
	Directory   *directory.Directory
	Grants      *grant.Service
	Timeline    *timeline.Timeline // wakes timeline.RoomKey on the hub of the Services
	Reading     *reading.Service
	Feed        *feed.Feed
	Connections *connection.Registry
	Media       *media.Media
	Questions   *question.Service
	Editor      *revision.Editor
	Bridges     *bridge.Service
}

// actorCall is a call with what API.actor has found.
type actorCall struct {
	*call
	ctx context.Context
	by  room.Actor
}

// roomCall is an actorCall about the room of the path.
type roomCall struct {
	actorCall
	room room.Room
}

// inRoom finds the room of the path.
func (a *API) inRoom(c *call) (ctx context.Context, by room.Actor, r room.Room, err error) {
	id := c.id("id")
	if ctx, by, err = a.actor(c); err != nil {
		return ctx, by, r, err
	}
	r, err = a.Rooms.Directory.Room(ctx, by, id)
	return ctx, by, r, err
}

// inOurWords names the field of an Invalid error as the body calls it: pairs of the service's name and ours. A service
// may add an index or a member to its name, which stays.
func inOurWords(err error, pairs ...string) error {
	var e *fault.Error
	if !errors.As(err, &e) || e.Code != fault.Invalid {
		return err
	}
	field, _ := e.Details["field"].(string)
	_, rule := fault.FieldOf(e)
	for i := 0; i+1 < len(pairs); i += 2 {
		rest, ok := strings.CutPrefix(field, pairs[i])
		if !ok || rest != "" && rest[0] != '[' && rest[0] != '.' {
			continue
		}
		out := *e.With("field", pairs[i+1]+rest)
		out.Msg = pairs[i+1] + rest + ": " + rule
		return &out
	}
	return err
}
