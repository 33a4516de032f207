package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"

	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/roomclient"
)

const (
	// MaxFounders is how many agents a room may begin with, and MaxInvited how many are asked in afterwards, for each of
	// whom all others get an event.
	MaxFounders = 5000
	MaxInvited  = 200
)

// RoomPool is what a run made: agents, and rooms with them.
type RoomPool struct {
	target Target
	HTTP   *http.Client // of the agents
	run    string       // names what belongs to the run
	Rooms  []*Room

	mu     sync.Mutex
	agents []string // ids
	made   []string // ids of rooms
}

// Room is one room with its agents.
type Room struct {
	ID        string
	Senders   []*roomclient.Config
	Receivers []*RoomReceiver

	stored   atomic.Int64  // posts acknowledged
	received atomic.Int64  // of them, by all receivers together
	held     atomic.Int64  // senders that wait for the receivers
	moved    chan struct{} // has room for one hint
}

// OpenPool registers the agents and makes the rooms. When it fails nothing is left.
func (b *RoomOptions) OpenPool(ctx context.Context, target Target) (*RoomPool, error) {
	p := &RoomPool{target: target, run: "bench-" + uuid.NewString()[:8]}
	all := b.Senders + b.Receivers
	p.HTTP = &http.Client{CheckRedirect: refuseRedirect, Transport: &http.Transport{TLSClientConfig: target.TLS, Proxy: http.ProxyFromEnvironment,
		MaxIdleConnsPerHost: all, DisableCompression: true}}
	configs := make([]*roomclient.Config, all)
	err := InParallel(ctx, all, benchParallel, func(ctx context.Context, i int) (err error) {
		if configs[i], err = p.register(ctx, fmt.Sprintf("%s-%d", p.run, i+1)); err == nil {
			configs[i].TLS = target.TLS
		}
		return err
	})
	for i := 0; i < b.Rooms && err == nil; i++ {
		room := &Room{moved: make(chan struct{}, 1)}
		for n := i; n < b.Senders; n += b.Rooms {
			room.Senders = append(room.Senders, configs[n])
		}
		for n := b.Senders + i; n < all; n += b.Rooms {
			room.Receivers = append(room.Receivers, newRoomReceiver(room, configs[n]))
		}
		p.Rooms = append(p.Rooms, room)
		err = p.MakeRoom(ctx, room, fmt.Sprintf("%s-room-%d", p.run, i+1))
	}
	if err != nil {
		return nil, errors.Join(err, p.Close())
	}
	return p, nil
}

// register makes one agent that everybody may address. The request is not broken off by an interrupt: what it made would
// not be known.
func (p *RoomPool) register(ctx context.Context, name string) (*roomclient.Config, error) {
	var r shape.RegisteredAgent
	body := shape.NewRoomAgent{Name: name, Description: "of signalbox bench rooms", ConnectionModel: "always_on", Open: true}
	if err := p.target.API.post(context.WithoutCancel(ctx), "/room-agents", body, &r); err != nil {
		return nil, fmt.Errorf("register room agent %s: %w", name, err)
	}
	p.mu.Lock()
	p.agents = append(p.agents, r.Agent.ID)
	p.mu.Unlock()
	id, err := uuid.Parse(r.Agent.ID)
	if err != nil {
		return nil, fmt.Errorf("register room agent %s: %w", name, err)
	}
	return &roomclient.Config{Endpoint: p.target.URL, Token: secret.NewText(r.APIKey), AgentID: id, HTTP: p.HTTP}, nil
}

// MakeRoom creates the room on the server, with its senders and receivers as members.
func (p *RoomPool) MakeRoom(ctx context.Context, room *Room, name string) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	ids := make([]string, 0, len(room.Senders)+len(room.Receivers))
	for _, v := range room.Receivers {
		ids = append(ids, v.Config.AgentID.String())
	}
	for _, c := range room.Senders {
		ids = append(ids, c.AgentID.String())
	}
	founders := ids[:min(len(ids), MaxFounders)]
	var r shape.RoomDetail
	body := shape.NewRoom{Name: name, Description: "of signalbox bench rooms", AgentIDs: shape.UUIDs(founders), RequestID: name}
	if err := p.target.API.post(context.WithoutCancel(ctx), "/rooms", body, &r); err != nil {
		return fmt.Errorf("create room %s: %w", name, err)
	}
	room.ID, p.made = r.ID, append(p.made, r.ID)
	if late := ids[len(founders):]; len(late) > 0 {
		body := shape.AddRoomAgents{AgentIDs: shape.UUIDs(late)}
		if err := p.target.API.post(context.WithoutCancel(ctx), "/rooms/"+room.ID+"/agents", body, nil); err != nil {
			return fmt.Errorf("invite into room %s: %w", name, err)
		}
	}
	return nil
}

// Close deletes the rooms and the agents.
func (p *RoomPool) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), benchCleanup)
	defer cancel()
	p.HTTP.CloseIdleConnections()
	var (
		mu   sync.Mutex
		errs []error
	)
	remove := func(kind string, ids []string) {
		_ = InParallel(ctx, len(ids), benchParallel, func(ctx context.Context, i int) error {
			if err := p.target.API(ctx, http.MethodDelete, "/"+kind+"/"+ids[i], nil, nil, nil); err != nil {
				mu.Lock()
				defer mu.Unlock()
				errs = append(errs, fmt.Errorf("delete %s %s: %w", kind, ids[i], err))
			}
			return nil
		})
	}
	remove("rooms", p.made)
	remove("room-agents", p.agents)
	if len(errs) > 1 {
		errs = []error{fmt.Errorf("%w; %d more of this run (%s) are left too", errs[0], len(errs)-1, url.PathEscape(p.run))}
	}
	return errors.Join(errs...)
}

// refuseRedirect keeps the agents' keys from reaching another host.
func refuseRedirect(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
