package api

import (
	"net/url"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/loopback"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/appliance/room/bridge"
	"signalbox/transport/api/shape"
)

func bridgeRoutes() []route {
	return section{title: "Bridges", where: everywhere, resource: roomsResource, readers: access.Viewer, writers: access.Admin}.of(
		route{at: "GET /bridges", id: "listBridges", op: noInput[[]shape.Bridge]((*API).listBridges), resource: access.PublicRooms,
			about: "List bridges with their state and backlog. Users other than admins of rooms get those of the rooms that they can see."},
		route{at: "GET /rooms/{id:uuid}/bridge-preview", id: "previewBridge", op: noInput[shape.BridgePreview]((*API).previewBridge),
			role: access.Admin, about: "Show what a paired channel's members could learn. 422 for a room that cannot be bridged."},
		route{at: "POST /bridges", id: "createBridge", op: withBody[shape.NewBridge, shape.Bridge]((*API).createBridge),
			status: 201, also: []int{404},
			about: "Create a [bridge](bridges.md) and pair a room. Nothing is stored unless it can sign in and join the channel. " +
				"A user must be an admin of rooms to create, update, pair, unpair or delete."},
		route{at: "PATCH /bridges/{id:uuid}", id: "updateBridge", op: withBody[shape.BridgePatch, shape.Bridge]((*API).updateBridge),
			about: "Update a bridge. New credentials must be for the same account."},
		route{at: "DELETE /bridges/{id:uuid}", id: "deleteBridge", op: noInput[none]((*API).deleteBridge),
			about: "Delete a bridge with its pairs, links and backlog."},
		route{at: "PUT /bridges/{id:uuid}/rooms/{room:uuid}", id: "pairRoom", op: withBody[shape.NewBridgePair, shape.Bridge]((*API).pairRoom),
			about: "Pair a room with a channel. Idempotent, and repairs a broken pair. 409 if either is in another pair."},
		route{at: "DELETE /bridges/{id:uuid}/rooms/{room:uuid}", id: "unpairRoom", op: noInput[none]((*API).unpairRoom),
			about: "Unpair a room. Its backlog is not sent."},
		route{at: "PUT /bridges/{id:uuid}/agents/{agent:uuid}", id: "allowBridge", op: allowBridge(true),
			about: "Let unlinked people address an agent. Idempotent. For its owner or an admin; its policy applies too."},
		route{at: "DELETE /bridges/{id:uuid}/agents/{agent:uuid}", id: "disallowBridge", op: allowBridge(false),
			about: "Stop unlinked people from addressing an agent. Idempotent."},
		route{at: "GET /bridge-links", id: "listBridgeLinks", op: noInput[[]shape.BridgeLink]((*API).listBridgeLinks),
			about: "List linked chat accounts. Users get their own, admins all. Linking is possible only in the console."},
		route{at: "DELETE /bridge-links/{id:uuid}", id: "deleteBridgeLink", op: noInput[none]((*API).deleteBridgeLink),
			role: access.Operator, about: "Unlink a chat account. It becomes a guest again."},
	)
}

func (a *API) listBridges(c *actorCall) ([]shape.Bridge, error) {
	bridges, err := a.Rooms.Bridges.List(c.ctx, c.by)
	return each(bridges, a.showBridge), err
}

func (a *API) previewBridge(c *roomCall) (out shape.BridgePreview, err error) {
	exposure, err := a.Rooms.Bridges.Preview(c.ctx, c.by, c.room.ID)
	return shape.BridgePreview{Room: shape.Named{ID: c.room.ID.String(), Name: c.room.Name}, Sentences: exposure.Sentences, Warnings: a.phoneWarnings()}, err
}

// phoneWarnings say why a proposal's link would not open on another device.
func (a *API) phoneWarnings() []string {
	address, _ := a.address(nil)
	u, err := url.Parse(address.URL)
	switch {
	case err != nil || !address.IsPublic || loopback.Is(u.Hostname()):
		return []string{"links in messages will not work from a phone; set server.public_url to an address that phones can reach"}
	case address.Authority != nil:
		return []string{"links in messages work only on phones that trust this server's built-in certificate authority"}
	}
	return nil
}

func bridgeCredentials(in shape.BridgeCredentials) (out bridge.Credentials, err error) {
	if err := input.Secret(in.Token); err != nil {
		return out, invalid(inBody, "token", err.Error())
	}
	if err := input.Secret(in.AppToken); err != nil {
		return out, invalid(inBody, "app_token", err.Error())
	}
	return bridge.Credentials{Token: secret.NewText(in.Token), AppToken: secret.NewText(in.AppToken), User: in.User,
		Password: secret.NewText(in.Password)}, nil
}

func (a *API) createBridge(c *call, in shape.NewBridge) (out shape.Bridge, err error) {
	credentials, err := bridgeCredentials(in.BridgeCredentials)
	if err != nil {
		return out, err
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return out, err
	}
	b, err := a.Rooms.Bridges.Create(ctx, by, bridge.NewBridge{Name: in.Name, Kind: in.Kind, URL: in.URL, Credentials: credentials,
		RoomID: in.RoomID.ID(), Channel: in.Channel})
	return a.showBridge(&b), err
}

func (a *API) updateBridge(c *call, in shape.BridgePatch) (out shape.Bridge, err error) {
	credentials, err := bridgeCredentials(in.BridgeCredentials)
	if err != nil {
		return out, err
	}
	change := bridge.Change{Name: in.Name, Enabled: in.Enabled}
	if in.BridgeCredentials != (shape.BridgeCredentials{}) {
		change.Credentials = &credentials
	}
	ctx, by, err := a.actor(c)
	if err != nil {
		return out, err
	}
	b, err := a.Rooms.Bridges.Update(ctx, by, c.id("id"), change)
	return a.showBridge(&b), err
}

func (a *API) deleteBridge(c *actorCall) (none, error) {
	return none{}, a.Rooms.Bridges.Delete(c.ctx, c.by, c.id("id"))
}

func (a *API) pairRoom(c *actorCall, in shape.NewBridgePair) (out shape.Bridge, err error) {
	b, err := a.Rooms.Bridges.Pair(c.ctx, c.by, c.id("id"), c.id("room"), in.Channel)
	return a.showBridge(&b), err
}

func (a *API) unpairRoom(c *actorCall) (none, error) {
	return none{}, a.Rooms.Bridges.Unpair(c.ctx, c.by, c.id("id"), c.id("room"))
}

func allowBridge(allow bool) operation {
	return noInput[none](func(a *API, c *actorCall) (none, error) {
		agent, err := a.Rooms.Identity.AgentSeenBy(c.ctx, c.by, c.id("agent"))
		if err != nil {
			return none{}, err
		}
		return none{}, a.Rooms.Bridges.AllowGuests(c.ctx, c.by, c.id("id"), agent.ID, allow)
	})
}

func (a *API) showBridge(b *bridge.Bridge) shape.Bridge {
	agents := each(b.Agents, func(g *bridge.Agent) shape.Named { return shape.Named{ID: g.ID.String(), Name: g.Name} })
	return shape.Bridge{ID: b.ID.String(), Name: b.Name, Kind: b.Kind, URL: b.URL, Account: shape.ChatAccount{ID: b.Account.ID, Name: b.Account.Name},
		Enabled: b.Enabled, Status: string(b.Status), Error: b.Error, FailingSince: maybe(optional.Of(b.FailingSince)),
		Pairs: each(b.Pairs, showBridgePair), Agents: agents, Warnings: a.phoneWarnings(), CreatedAt: shape.Time(b.CreatedAt)}
}

func showBridgePair(p *bridge.Pair) shape.BridgePair {
	return shape.BridgePair{Room: shape.Named{ID: p.Room.ID.String(), Name: p.Room.Name}, ChannelID: p.Channel.ID, Channel: p.Channel.Name,
		Waiting: p.Waiting, Rejected: p.Rejected, Error: p.Error, Broken: p.Broken, FailingSince: maybe(optional.Of(p.FailingSince)),
		Warning: p.Warning, CreatedAt: shape.Time(p.CreatedAt)}
}

func showRoomBridge(r *room.Room) *shape.RoomBridge {
	if !r.Bridged() {
		return nil
	}
	return &shape.RoomBridge{ID: r.Bridge.ID.String(), Kind: r.Bridge.Kind, Channel: r.Bridge.Channel}
}
