package api

import (
	"context"
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge"
	"signalbox/transport/api/shape"
)

func (a *API) listBridgeLinks(c *actorCall) ([]shape.BridgeLink, error) {
	links, err := a.Rooms.Bridges.Links(c.ctx, c.by)
	return each(links, func(l *bridge.Link) shape.BridgeLink {
		return shape.BridgeLink{ID: l.ID.String(), Bridge: shape.Named{ID: l.BridgeID.String(), Name: l.BridgeName},
			Account: shape.ChatAccount{ID: l.Account.ID, Name: l.Account.Name}, User: shape.Named{ID: l.UserID.String(), Name: l.UserName},
			LinkedAt: maybe(optional.Of(l.LinkedAt))}
	}), err
}

func (a *API) deleteBridgeLink(c *actorCall) (none, error) {
	return none{}, a.Rooms.Bridges.Unlink(c.ctx, c.by, c.id("id"))
}

// StartBridgeLink returns the code that a user sends in a paired channel. Linking has no route, because a link made with an API
// key would outlive the key.
func (c *Client) StartBridgeLink(r *http.Request, prove Proof, bridgeID uuid.UUID) (bridge.LinkCode, error) {
	ctx, by, err := c.api.linkingUser(r, prove)
	if err != nil {
		return bridge.LinkCode{}, err
	}
	return c.api.Rooms.Bridges.StartLink(ctx, by, bridgeID)
}

// ConfirmBridgeLink links the chat account that has sent the user's code.
func (c *Client) ConfirmBridgeLink(r *http.Request, prove Proof, linkID uuid.UUID) error {
	ctx, by, err := c.api.linkingUser(r, prove)
	if err != nil {
		return err
	}
	return c.api.Rooms.Bridges.ConfirmLink(ctx, by, linkID)
}

func (a *API) linkingUser(r *http.Request, prove Proof) (ctx context.Context, by room.Actor, err error) {
	who, err := prove(r.Context())
	if err != nil {
		return nil, by, err
	}
	if who.Kind != access.KindPerson {
		return nil, by, fault.New(fault.Forbidden, "sign in with your own account to link a chat account")
	}
	if err := a.refuseInRehearsal(route{write: true}); err != nil {
		return nil, by, err
	}
	return a.actor(&call{Request: r, who: who})
}
