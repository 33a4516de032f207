//go:build interop

package e2e

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"sync"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/roomclient"
)

// playRooms has people talk in browsers, in the room "yard" with an agent that answers "ping N" by "pong N".
func (s *consoleSite) playRooms(t *testing.T, whole bool) {
	var made shape.RegisteredAgent
	var people []shape.Person
	var yard, long shape.RoomDetail
	s.shop.Call("POST", "/room-agents", map[string]any{"name": "echo-bot", "open": true}, &made)
	s.shop.Call("GET", "/people", nil, &people)
	var ids []string
	for _, p := range people {
		if p.HasPassword {
			s.shop.Call("POST", "/people/"+p.ID+"/enable", nil, nil) // an earlier scene disables somebody, which ends their session
			ids = append(ids, p.ID)
		}
	}
	for _, name := range []string{"ada", "ben", "mia"} {
		delete(s.visitors, name)
	}
	s.shop.Call("POST", "/rooms", map[string]any{"name": "yard", "agent_ids": []string{made.Agent.ID}, "person_ids": ids}, &yard)
	bot := roomclient.Config{Endpoint: s.server.baseURL(), Token: secret.NewText(made.APIKey), AgentID: uuid.MustParse(made.Agent.ID),
		HTTP: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}}
	client := &roomclient.Client{Config: bot, Open: roomclient.Current(uuid.NewString())}
	client.Open.Rooms = []string{yard.ID}
	connected, ping := make(chan struct{}), regexp.MustCompile(`ping (\d+)`)
	answered := map[string]bool{}
	greet := sync.OnceFunc(func() { close(connected) })
	client.Handler.Connected = func(roomclient.State) { greet() }
	client.Handler.Event = func(ctx context.Context, f roomclient.Frame) error {
		n := ping.FindSubmatch(f.Data)
		if n == nil || answered[string(n[1])] {
			return nil
		}
		answered[string(n[1])] = true // the kill may come between an answer and its acknowledgement
		return bot.Op(ctx, roomclient.Caller{ConnectionID: client.Open.ConnectionID}, "post_message", map[string]any{"body": "pong " + string(n[1])}, nil)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { client.Run(ctx) })
	<-connected

	given := map[string]any{"room": yard.ID, "pictures": os.Getenv("SIGNALBOX_SCREENSHOTS")}
	play := func(scripts ...string) {
		for _, script := range scripts {
			t.Run(script, func(t *testing.T) { s.play(t, script, given, nil) })
		}
	}
	play("rooms.js#restart", "rooms.js#files")
	if !whole {
		return
	}
	play("rooms.js#typing", "rooms.js#mentions", "rooms.js#invitedPhone", "rooms.js#threads", "rooms.js#longAnswer", "rooms.js#secondThoughts")

	s.shop.Call("POST", "/rooms", map[string]any{"name": "long", "person_ids": ids}, &long)
	var writers sync.WaitGroup
	const each, many = 200, 50
	for w := range many {
		writers.Go(func() {
			for i := range each {
				s.shop.Call("POST", "/rooms/"+long.ID+"/messages", map[string]any{"request_id": fmt.Sprint(w, "-", i),
					"body": fmt.Sprintf("Line **%d** of writer %d", i, w)}, nil)
			}
		})
	}
	writers.Wait()
	given["room"] = long.ID
	play("rooms.js#tenThousand")
}
