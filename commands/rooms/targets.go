package rooms

// This file says what each creating command looks for with --if-missing.

import (
	"context"
	"slices"
	"strings"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func roomTarget(o *cli.Options, name string) cli.Target {
	find := func(ctx context.Context) ([]cli.Existing, error) {
		query := bind.Values(shape.RoomsQuery{IncludeArchived: true})
		return cli.FindListed(ctx, o.Client(), "/rooms", query, func(r shape.Room) (cli.Existing, bool) {
			return cli.Existing{ID: r.ID}.WarnIf(r.ArchivedAt != nil, "is archived"), !r.Chat && cli.SameName(r.Name, name)
		})
	}
	return cli.Target{Kind: "room", Name: name, Field: "room", Find: find}
}

func roleTarget(o *cli.Options, room, name string) cli.Target {
	find := func(ctx context.Context) ([]cli.Existing, error) {
		c, id, err := o.Find(ctx, cli.KindRoom, room)
		if err != nil {
			return nil, err
		}
		return cli.FindListed(ctx, c, cli.APIPath("rooms", id, "roles"), nil, func(r shape.Role) (cli.Existing, bool) {
			return cli.Existing{}, cli.SameName(r.Name, name)
		})
	}
	return cli.Target{Kind: "role", Name: name, Field: "role", Find: find}
}

func linkTarget(o *cli.Options, from, to string) cli.Target {
	find := func(ctx context.Context) ([]cli.Existing, error) {
		c := o.Client()
		ids, err := c.FindAll(ctx, cli.KindRoom, []string{from, to})
		if err != nil {
			return nil, err
		}
		return cli.FindListed(ctx, c, cli.APIPath("rooms", ids[0], "links"), nil, func(l shape.Link) (cli.Existing, bool) {
			return cli.Existing{}, l.TargetRoomID == ids[1]
		})
	}
	return cli.Target{Kind: "link", Name: "from " + from + " to " + to, Field: "link", Find: find}
}

func roomAgentTarget(o *cli.Options, name string, out keyOut) cli.Target {
	path, flags := out.path, " --format "+out.format+" --out "+cli.ShellQuote(out.path)
	if out.write {
		path, flags = out.runtimeFile(name), " --write --dir "+cli.ShellQuote(out.dir)
	}
	secret := &cli.Secret{Path: path, Replace: func(id string) string { return "roomagents rotate " + id + flags }}
	find := func(ctx context.Context) ([]cli.Existing, error) {
		return cli.FindListed(ctx, o.Client(), "/room-agents", nil, func(a shape.RoomAgent) (cli.Existing, bool) {
			return cli.Existing{ID: a.ID, Marker: a.ID}, cli.SameName(a.Name, name)
		})
	}
	return cli.Target{Kind: "room agent", Name: name, Field: "room_agent", Find: find, Secret: secret}
}

func registrationKeyTarget(o *cli.Options, args []string, person string, bootstrap bool, out string) cli.Target {
	label := strings.Join(args, "")
	secret := &cli.Secret{Path: out, Replace: func(id string) string { return "roomagents keys revoke " + id }}
	find := func(ctx context.Context) ([]cli.Existing, error) {
		if label == "" {
			return nil, cli.Usagef("--if-missing needs LABEL")
		}
		c := o.Client()
		owner, err := c.FindOptional(ctx, cli.KindPerson, person)
		if err != nil {
			return nil, err
		}
		return cli.FindListed(ctx, c, "/registration-keys", nil, func(k shape.RegistrationKey) (cli.Existing, bool) {
			sameOwner := owner == "" || k.Person != nil && k.Person.ID == string(owner)
			sameKind := bootstrap == (k.Kind == "bootstrap")
			return cli.Existing{ID: k.ID}, sameOwner && sameKind && cli.SameName(k.Label, label)
		})
	}
	return cli.Target{Kind: "registration key", Name: label, Field: "registration_key", Find: find, Secret: secret}
}

// grantsTarget exists if each room has the grant. Otherwise the server adds those that are missing.
func grantsTarget(o *cli.Options, agent string, rooms []string, archive bool) cli.Target {
	find := func(ctx context.Context) ([]cli.Existing, error) {
		c, want, err := newGrants(ctx, o, agent, rooms, archive)
		if err != nil {
			return nil, err
		}
		var all, granted []cli.Record[shape.RoomGrant]
		if err := c.Get(ctx, "/room-grants", nil, &all); err != nil {
			return nil, err
		}
		for _, room := range want.RoomIDs {
			i := slices.IndexFunc(cli.Values(all), func(g shape.RoomGrant) bool {
				return g.Agent.ID == string(want.AgentID) && g.Room != nil && g.Room.ID == string(room) && cli.Text(g.Project) == want.Project
			})
			if i < 0 {
				return nil, nil
			}
			granted = append(granted, all[i])
		}
		return []cli.Existing{{Record: granted}}, nil
	}
	return cli.Target{Kind: "grant to", Name: agent, Field: "grants", Find: find}
}

func bridgeTarget(o *cli.Options, name, room string) cli.Target {
	find := func(ctx context.Context) ([]cli.Existing, error) {
		c, roomID, err := o.Find(ctx, cli.KindRoom, room)
		if err != nil {
			return nil, err
		}
		return cli.FindListed(ctx, c, "/bridges", nil, func(b shape.Bridge) (cli.Existing, bool) {
			found := cli.Existing{ID: b.ID}.WarnIf(!b.Enabled, "is disabled")
			return found.WarnIf(pairOf(b, roomID) == nil, "is not paired with that room"), cli.SameName(b.Name, name)
		})
	}
	return cli.Target{Kind: "bridge", Name: name, Field: "bridge", Find: find}
}

func pairTarget(o *cli.Options, bridge, room string) cli.Target {
	find := func(ctx context.Context) ([]cli.Existing, error) {
		c, roomID, err := o.Find(ctx, cli.KindRoom, room)
		if err != nil {
			return nil, err
		}
		b, err := findBridge(ctx, c, bridge)
		pair := pairOf(b.V, roomID)
		if err != nil || pair == nil {
			return nil, err
		}
		return []cli.Existing{cli.Existing{Record: b}.WarnIf(pair.Broken, "is broken")}, nil
	}
	return cli.Target{Kind: "pair of room", Name: room, Field: "bridge", Find: find}
}
