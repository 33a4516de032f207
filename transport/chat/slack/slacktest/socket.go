package slacktest

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gorilla/websocket"
)

const (
	pingInterval = 10 * time.Second
	maxRetries   = 3
)

type socket struct {
	conn   *websocket.Conn
	warned bool
}

// send is called under the server's lock.
func (c *socket) send(frame object) {
	_ = c.conn.SetWriteDeadline(time.Now().Add(pingInterval))
	if err := c.conn.WriteJSON(frame); err != nil {
		c.conn.Close()
	}
}

type envelope struct {
	id       string
	event    object
	attempts int
}

func (s *Server) openConnection(call) object {
	ticket := s.newID("ticket")
	s.tickets[ticket] = true
	return object{"url": "ws" + strings.TrimPrefix(s.URL, "http") + "/link/" + ticket}
}

func (s *Server) accept(w http.ResponseWriter, r *http.Request) *socket {
	defer s.lock()()
	if s.down || !s.tickets[r.PathValue("ticket")] {
		w.WriteHeader(http.StatusServiceUnavailable)
		return nil
	}
	delete(s.tickets, r.PathValue("ticket"))
	conn, err := new(websocket.Upgrader).Upgrade(w, r, nil)
	if err != nil {
		return nil
	}
	for _, old := range s.sockets {
		if old.warned {
			old.send(object{"type": "disconnect", "reason": "refresh_requested"})
			old.conn.Close()
		}
	}
	c := &socket{conn: conn}
	s.sockets = append(filter(s.sockets, func(old *socket) bool { return !old.warned }), c)
	c.send(object{"type": "hello", "num_connections": len(s.sockets), "connection_info": object{"app_id": appID}})
	return c
}

func (s *Server) serveSocket(w http.ResponseWriter, r *http.Request) {
	c := s.accept(w, r)
	if c == nil {
		return
	}
	defer c.conn.Close()
	go func() {
		for c.conn.WriteControl(websocket.PingMessage, nil, time.Now().Add(pingInterval)) == nil {
			select {
			case <-r.Context().Done():
				return
			case <-time.After(pingInterval):
			}
		}
	}()
	var ack struct {
		ID string `json:"envelope_id"`
	}
	for c.conn.ReadJSON(&ack) == nil {
		unlock := s.lock()
		s.unacknowledged = filter(s.unacknowledged, func(e *envelope) bool { return e.id != ack.ID })
		unlock()
	}
	defer s.lock()()
	s.sockets = filter(s.sockets, func(other *socket) bool { return other != c })
}

// emit publishes an event of a channel that the bot is in.
func (s *Server) emit(c *channel, event object) {
	subscription, _ := event["type"].(string)
	if subscription == "message" {
		subscription = c.choose("message.channels", "message.groups")
	}
	if c.member {
		event["channel"], event["event_ts"] = c.id, event["ts"]
		s.publish(subscription, event)
	}
}

// publish sends an event if the app subscribes to it. Without a socket it is lost.
func (s *Server) publish(subscription string, event object) {
	if len(s.sockets) == 0 || !slices.Contains(s.events, subscription) {
		return
	}
	e := &envelope{id: s.newID("envelope"), event: event}
	s.unacknowledged = append(s.unacknowledged, e)
	s.deliver(e)
}

func (s *Server) deliver(e *envelope) {
	s.sockets[rand.N(len(s.sockets))].send(object{"type": "events_api", "envelope_id": e.id, "retry_attempt": e.attempts,
		"payload": object{"type": "event_callback", "api_app_id": appID, "event": e.event}})
	e.attempts++
}

func (s *Server) closeSockets() {
	for _, c := range s.sockets {
		c.conn.Close()
	}
	s.sockets = nil
}

// Retry sends the unacknowledged events again, as Slack does after a while.
func (s *Server) Retry() {
	defer s.lock()()
	for _, e := range s.unacknowledged {
		if len(s.sockets) > 0 && e.attempts <= maxRetries {
			s.deliver(e)
		}
	}
}

// Rotate warns the sockets, and closes them when the next one opens.
func (s *Server) Rotate() {
	defer s.lock()()
	for _, c := range s.sockets {
		c.warned = true
		c.send(object{"type": "disconnect", "reason": "warning"})
	}
}

// Disconnect ends the sockets without a warning. Slack's reasons are "refresh_requested" and "link_disabled".
func (s *Server) Disconnect(reason string) {
	defer s.lock()()
	for _, c := range s.sockets {
		c.send(object{"type": "disconnect", "reason": reason})
	}
	s.closeSockets()
}

// Sockets counts the open sockets that are not being rotated.
func (s *Server) Sockets() int {
	defer s.lock()()
	return len(filter(s.sockets, func(c *socket) bool { return !c.warned }))
}

// Unacknowledged counts the events that were sent and not acknowledged.
func (s *Server) Unacknowledged() int {
	defer s.lock()()
	return len(s.unacknowledged)
}
