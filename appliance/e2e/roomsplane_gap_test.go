package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/transport/sim/roomclient"
)

// positioned reads as the runtime of revision 9 does. It keeps a position and opens with start_at and start_from together.
// A gap replaces its position; when resumed_position is there and no object, it drops the stream and stays where it was.
type positioned struct {
	id       string // of its connection
	position map[string]int64
	gaps     int
	heard    []int64
}

func (c *positioned) query() string {
	at, _ := json.Marshal(c.position)
	return url.Values{"connection_id": {c.id}, "scope": {"all"}, "filter": {"all"}, "protocol": {"9"},
		"protocol_accepts": {"1"}, "start_at": {string(at)}, "start_from": {fmt.Sprint(c.position["s"])}}.Encode()
}

// read takes frames up to the first gap or message.
func (c *positioned) read(next func() roomclient.Frame) {
	for {
		switch f := next(); f.Event {
		case roomclient.FrameGap:
			c.gaps++
			var g struct {
				Position map[string]int64 `json:"resumed_position"`
			}
			if json.Unmarshal(f.Data, &g) == nil && g.Position != nil {
				c.position = g.Position
			}
			return
		case roomclient.FrameMessage:
			c.heard, c.position["s"] = append(c.heard, f.ID), f.ID
			return
		}
	}
}

// rawFrames opens a stream without our own client, which takes more than the runtime does.
func rawFrames(t *testing.T, via string, cfg *roomclient.Config, query string) func() roomclient.Frame {
	t.Helper()
	base, h := cfg.Endpoint+"/agents/"+cfg.AgentID.String(), keyHeader(cfg.Token.Reveal())
	switch via {
	case "websocket":
		ws, _, err := websocket.DefaultDialer.DialContext(limit(t), "ws"+strings.TrimPrefix(base, "http")+"/connection/ws?"+query, h)
		must(t, err)
		t.Cleanup(func() { _ = ws.Close() })
		must(t, ws.SetReadDeadline(time.Now().Add(appliancetest.Wait)))
		return func() (f roomclient.Frame) {
			must(t, ws.ReadJSON(&f))
			return f
		}
	case "sse":
		h.Set("Accept", "text/event-stream")
		body := openBody(t, cfg.HTTP, http.MethodGet, base+"/events?"+query, h, "")
		return func() (f roomclient.Frame) {
			for f.Data == nil {
				switch name, value, _ := strings.Cut(body.until(": "), ": "); name {
				case "event":
					f.Event = value
				case "id":
					must(t, json.Unmarshal([]byte(value), &f.ID))
				case "data":
					f.Data = []byte(value)
				}
			}
			return f
		}
	}
	var answer struct{ Events []roomclient.Frame }
	must(t, json.NewDecoder(openBody(t, cfg.HTTP, http.MethodGet, base+"/events?"+query, h, "").lines).Decode(&answer))
	return func() (f roomclient.Frame) {
		f, answer.Events = answer.Events[0], answer.Events[1:]
		return f
	}
}

func TestRevision9ClientResumesAfterAGap(t *testing.T) {
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now()),
		appliancetest.WithConfig(func(c *config.Config) { c.Room.RetainedEvents = 64 }))
	for _, via := range []string{"websocket", "sse", "poll"} {
		for _, gap := range []struct {
			name       string
			from, next int64
		}{{"retention", 1, 6}, {"reset", 1000, 70}} {
			t.Run(via+"/"+gap.name, func(t *testing.T) {
				cfg := enlist(s, via+"-"+gap.name)
				roomID := seats(s, via+"-"+gap.name, cfg)
				speak(t, s, roomID, slices.Repeat([]string{"old"}, 69)...)
				c := &positioned{id: cfg.AgentID.String(), position: map[string]int64{"s": gap.from}}
				c.read(rawFrames(t, via, cfg, c.query()))
				if gap.name == "reset" {
					speak(t, s, roomID, "new")
				}
				c.read(rawFrames(t, via, cfg, c.query()))
				if c.gaps != 1 || !slices.Equal(c.heard, []int64{gap.next}) {
					t.Errorf("%d gaps and events %v, want one gap and then event %d", c.gaps, c.heard, gap.next)
				}
			})
		}
	}
}
