package matrixtest

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/chat/chattest"
)

// Password is that of every account.
const Password = "correct horse"

// Object is a JSON object.
type Object = map[string]any

// Person is an account, and after CreateRoom a chattest.Peer. It shares no code with the adapter.
type Person struct {
	ID, Token, RoomID string

	t   testing.TB
	url string
}

// Register creates an account.
func (s *Server) Register(t testing.TB, name string) *Person {
	p := &Person{t: t, url: s.URL}
	made := p.Call("POST", "/register", Object{"username": name, "password": Password, "auth": Object{"type": "m.login.dummy"}})
	p.ID, p.Token = made["user_id"].(string), made["access_token"].(string)
	return p
}

// Raw makes a request below /_matrix, which must succeed.
func (p *Person) Raw(method, path string, body []byte) []byte {
	p.t.Helper()
	req := testkit.Must(http.NewRequest(method, p.url+"/_matrix"+path, bytes.NewReader(body)))
	if p.Token != "" {
		req.Header.Set("Authorization", "Bearer "+p.Token)
	}
	resp, err := client.Do(req)
	testkit.NoError(p.t, err)
	defer resp.Body.Close()
	out, err := io.ReadAll(resp.Body)
	if err != nil || resp.StatusCode != http.StatusOK {
		p.t.Fatalf("%s %s: %s %s %v", method, path, resp.Status, out, err)
	}
	return out
}

// Call makes a request below /_matrix/client/v3.
func (p *Person) Call(method, path string, body any) (out Object) {
	p.t.Helper()
	raw := p.Raw(method, "/client/v3"+path, testkit.Must(json.Marshal(body)))
	testkit.NoError(p.t, json.Unmarshal(raw, &out))
	return out
}

// InRoom makes a request below the path of the person's room.
func (p *Person) InRoom(method, path string, body any) Object {
	p.t.Helper()
	return p.Call(method, "/rooms/"+p.RoomID+path, body)
}

// CreateRoom creates a private room in which anybody may notify everyone, and returns the person in that room.
func (p Person) CreateRoom(name, invite string) *Person {
	p.RoomID = p.Call("POST", "/createRoom", Object{"name": name, "preset": "private_chat", "invite": []string{invite},
		"power_level_content_override": Object{"notifications": Object{"room": 0}}})["room_id"].(string)
	return &p
}

// Send posts a message with any content.
func (p *Person) Send(content Object) string {
	p.t.Helper()
	return p.InRoom("PUT", "/send/m.room.message/"+uuid.NewString(), content)["event_id"].(string)
}

// UserID implements chattest.Peer.
func (p *Person) UserID() string { return p.ID }

// Post implements chattest.Peer.
func (p *Person) Post(threadID, text string) string {
	content := Object{"msgtype": "m.text", "body": text, "m.mentions": Object{}}
	if threadID != "" {
		content["m.relates_to"] = Object{"rel_type": "m.thread", "event_id": threadID, "is_falling_back": true, "m.in_reply_to": Object{"event_id": threadID}}
	}
	return p.Send(content)
}

// Mention implements chattest.Peer.
func (p *Person) Mention(userID, text string) string {
	return p.Send(Object{"msgtype": "m.text", "body": "Signalbox: " + text, "m.mentions": Object{"user_ids": []string{userID}},
		"format": "org.matrix.custom.html", "formatted_body": `<a href="https://matrix.to/#/` + userID + `">Signalbox</a>: ` + text})
}

// Upload implements chattest.Peer.
func (p *Person) Upload(name string, content []byte) string {
	var made Object
	testkit.NoError(p.t, json.Unmarshal(p.Raw("POST", "/media/v3/upload", content), &made))
	return p.Send(Object{"msgtype": "m.file", "body": name, "url": made["content_uri"], "info": Object{"size": len(content)}})
}

// Edit implements chattest.Peer.
func (p *Person) Edit(id, text string) { p.SendEdit(id, text) }

// SendEdit returns the id of the edit itself.
func (p *Person) SendEdit(id, text string) string {
	return p.Send(Object{"msgtype": "m.text", "body": "* " + text, "m.new_content": Object{"msgtype": "m.text", "body": text},
		"m.relates_to": Object{"rel_type": "m.replace", "event_id": id}})
}

// Delete implements chattest.Peer.
func (p *Person) Delete(id string) { p.InRoom("PUT", "/redact/"+id+"/"+uuid.NewString(), Object{}) }

// React implements chattest.Peer.
func (p *Person) React(id, emoji string) {
	p.InRoom("PUT", "/send/m.reaction/"+uuid.NewString(), Object{"m.relates_to": Object{"rel_type": "m.annotation", "event_id": id, "key": emoji}})
}

// RemoveSomebody implements chattest.Peer.
func (p *Person) RemoveSomebody() string {
	leaver := (&Server{URL: p.url}).Register(p.t, "leaver"+uuid.NewString()[:8])
	p.InRoom("POST", "/invite", Object{"user_id": leaver.ID})
	leaver.Call("POST", "/join/"+p.RoomID, Object{})
	p.InRoom("POST", "/ban", Object{"user_id": leaver.ID})
	return leaver.ID
}

// History returns the JSON of the room's first 1,000 events.
func (p *Person) History() []byte {
	return p.Raw("GET", "/client/v3/rooms/"+p.RoomID+"/messages?dir=f&limit=1000", nil)
}

type event struct {
	ID      string `json:"event_id"`
	Sender  string
	Content struct {
		Body, URL, Filename string
		New                 struct{ Body string } `json:"m.new_content"`
		Relation            struct {
			Type string `json:"rel_type"`
			ID   string `json:"event_id"`
		} `json:"m.relates_to"`
	}
}

// Pushed reports whether the server's push rules notify the person of an event.
func (p *Person) Pushed(id string) bool { return p.notifications("")[id] }

func (p *Person) notifications(query string) map[string]bool {
	var page struct{ Notifications []struct{ Event event } }
	testkit.NoError(p.t, json.Unmarshal(p.Raw("GET", "/client/v3/notifications?limit=500"+query, nil), &page))
	ids := map[string]bool{}
	for _, n := range page.Notifications {
		ids[n.Event.ID] = true
	}
	return ids
}

// Messages implements chattest.Peer. Notifies has the person if the server's push rules found a mention of any kind.
func (p *Person) Messages() (all []chattest.Message) {
	var page struct{ Chunk []event }
	testkit.NoError(p.t, json.Unmarshal(p.History(), &page))
	highlights := p.notifications("&only=highlight")
	for _, e := range page.Chunk {
		c := e.Content
		m := chattest.Message{ID: e.ID, ThreadID: c.Relation.ID, SenderID: e.Sender, Text: c.Body, FileName: c.Filename}
		if highlights[e.ID] {
			m.Notifies = []string{p.ID}
		}
		if c.URL != "" {
			m.File = p.Raw("GET", "/client/v1/media/download/"+strings.TrimPrefix(c.URL, "mxc://"), nil)
		}
		original := slices.IndexFunc(all, func(m chattest.Message) bool { return m.ID == c.Relation.ID })
		switch {
		case c.Relation.Type != "m.replace" && c.Body != "":
			all = append(all, m)
		case c.Relation.Type == "m.replace" && original >= 0:
			all[original].Text = c.New.Body
			all[original].Notifies = append(all[original].Notifies, m.Notifies...)
		}
	}
	return all
}
