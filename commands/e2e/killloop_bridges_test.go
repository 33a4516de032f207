package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
	"signalbox/transport/chat/slack/slacktest"
)

// TestKillLoopBridges kills the real binary while it relays threads, edits, deletions and files both ways, and Slack's mock loses
// responses, limits the rate, rotates the socket and goes down. In the end room and channel both show what was written, once.
func TestKillLoopBridges(t *testing.T) {
	kills, _ := strconv.Atoi(os.Getenv("SIGNALBOX_KILLS"))
	kills = min(max(kills/4, 8), 100)
	l := newBridgeLedger(t)
	troubles := []func(){
		func() {},
		func() { l.slack.LoseResponse("chat.postMessage") },
		l.slack.Rotate,
		func() { l.slack.LoseResponse("files.completeUploadExternal") },
		func() { l.slack.RateLimit("chat.postMessage", time.Second) },
		func() { l.slack.SetDown(true) },
		func() { l.slack.RateLimit("conversations.history", time.Second) },
		func() { l.slack.LoseResponse("chat.update") },
	}
	for n := range kills {
		// These have crossed when they are changed, so that edits and deletions have to cross too.
		roomRoot, roomDoomed := l.postInRoom(nil, false), l.postInRoom(nil, false)
		slackRoot, slackDoomed := l.postInSlack(nil, false), l.postInSlack(nil, false)
		l.converge()
		troubles[n%len(troubles)]()
		steps := []func(){
			func() { l.postInRoom(nil, false) },
			func() { l.postInRoom(slackRoot, false) },
			func() { l.postInRoom(roomRoot, true) },
			func() { l.editInRoom(roomRoot) },
			func() { l.deleteInRoom(roomDoomed) },
			func() { l.postInSlack(nil, false) },
			func() { l.editInSlack(l.postInSlack(roomRoot, false)) },
			func() { l.postInSlack(slackRoot, true) },
			func() { l.editInSlack(slackRoot) },
		}
		for _, i := range rand.Perm(len(steps)) {
			steps[i]()
		}
		l.p.kill(rand.N(10 * time.Millisecond))
		l.postInSlack(roomRoot, true)
		l.editInSlack(slackRoot)
		l.deleteInSlack(slackDoomed)
		l.p.start()
		l.p.kill(rand.N(60 * time.Millisecond)) // while it catches up
		l.slack.SetDown(false)
		l.p.start()
	}
	// Both directions keep their order, so an echo or a duplicate would arrive before these.
	for range 2 {
		l.postInRoom(nil, false)
		l.postInSlack(nil, false)
		l.converge()
	}
	l.p.stop()
	t.Logf("%d kills, %d messages written, %d left on each side", 2*kills, l.serial, len(l.written))
}

// bridgedMessage is what a user wrote. The first word of its text is its name, and the name and content of its file.
type bridgedMessage struct {
	name, text, root string
	file             bool
}

type bridgeLedger struct {
	*roomLedger
	t                   *testing.T
	slack               *slacktest.Server
	room, channel, user string
	serial              int
	written             []*bridgedMessage
	roomIDs, slackIDs   map[string]string // by name
	contents            map[string]string // of the room's files, by key
}

func newBridgeLedger(t *testing.T) *bridgeLedger {
	mock := slacktest.Start(t)
	p := newProcess(t, buildBinary(t))
	p.start()
	l := &bridgeLedger{roomLedger: p.crowd(0), t: t, slack: mock, channel: mock.AddChannel("ops", false), user: mock.AddUser("ann"),
		roomIDs: map[string]string{}, slackIDs: map[string]string{}, contents: map[string]string{}}
	l.room = "/rooms/" + l.rooms[1]
	l.api("POST", "/bridges", map[string]string{"name": "slack", "kind": "slack", "url": mock.URL, "token": slacktest.BotToken,
		"app_token": slacktest.AppToken, "room_id": l.rooms[1], "channel": "#ops"}, new(any))
	return l
}

func (l *bridgeLedger) api(method, path string, body, out any) {
	l.t.Helper()
	var content []byte
	if body != nil {
		content = testkit.Must(json.Marshal(body))
	}
	testkit.NoError(l.t, json.Unmarshal(l.request(method, path, "application/json", content), out))
}

func (l *bridgeLedger) request(method, path, mediaType string, body []byte) []byte {
	l.t.Helper()
	request := testkit.Must(http.NewRequest(method, l.p.baseURL()+"/api/v1"+path, bytes.NewReader(body)))
	request.Header.Set("Authorization", "Bearer "+l.operator)
	request.Header.Set("Content-Type", mediaType)
	request.Close = true // no connection outlives a kill
	response, err := http.DefaultClient.Do(request)
	testkit.NoError(l.t, err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode >= 300 {
		l.t.Fatalf("%s %s: %d %s %v", method, path, response.StatusCode, content, err)
	}
	return content
}

func (l *bridgeLedger) write(side string, root *bridgedMessage, file bool) *bridgedMessage {
	l.serial++
	name := side + strconv.Itoa(l.serial)
	m := &bridgedMessage{name: name, text: name, file: file}
	if root != nil {
		m.root = root.name
	}
	l.written = append(l.written, m)
	return m
}

func (l *bridgeLedger) postInRoom(root *bridgedMessage, file bool) *bridgedMessage {
	m := l.write("room", root, file)
	var uploads shape.Uploads
	if file {
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		_, err := io.WriteString(testkit.Must(form.CreateFormFile("files", m.name)), m.name)
		testkit.NoError(l.t, err, form.Close())
		testkit.NoError(l.t, json.Unmarshal(l.request("POST", l.room+"/media", form.FormDataContentType(), body.Bytes()), &uploads))
	}
	l.api("POST", l.room+"/messages", shape.NewMessage{Body: m.text, RequestID: m.name, ThreadID: l.roomIDs[m.root], UploadIDs: uploads.IDs}, new(any))
	return m
}

func (l *bridgeLedger) postInSlack(root *bridgedMessage, file bool) *bridgedMessage {
	m := l.write("slack", root, file)
	post := slacktest.Message{UserID: l.user, Text: m.text, ThreadID: l.slackIDs[m.root]}
	if file {
		post.Files = []slacktest.File{{Name: m.name, MediaType: "text/plain", Content: []byte(m.name)}}
	}
	l.slackIDs[m.name] = l.slack.Post(l.channel, post)
	return m
}

func (l *bridgeLedger) editInRoom(m *bridgedMessage) {
	m.text += " edited"
	l.api("PATCH", "/room-messages/"+l.roomIDs[m.name], shape.MessagePatch{Body: m.text}, new(any))
}

func (l *bridgeLedger) editInSlack(m *bridgedMessage) {
	m.text += " edited"
	l.slack.Edit(l.channel, l.slackIDs[m.name], m.text)
}

func (l *bridgeLedger) deleteInRoom(m *bridgedMessage) {
	l.forget(m)
	l.api("DELETE", "/room-messages/"+l.roomIDs[m.name], nil, new(any))
}

func (l *bridgeLedger) deleteInSlack(m *bridgedMessage) {
	l.forget(m)
	l.slack.Delete(l.channel, l.slackIDs[m.name])
}

func (l *bridgeLedger) forget(m *bridgedMessage) {
	l.written = slices.DeleteFunc(l.written, func(other *bridgedMessage) bool { return other == m })
}

// bridgedPart is a text or a file, in the thread of the message with that name.
type bridgedPart struct{ root, text, file, content string }

// converge waits until both sides show exactly what was written. Each also has one notice of the pairing, and the room tells of a gap
// once the channel has more messages than the bridge checks after a restart.
func (l *bridgeLedger) converge() {
	l.t.Helper()
	var wrong []string
	agree := testkit.Within(time.Minute, func() bool {
		l.slack.Retry()
		wrong = append(l.compare("room", l.readRoom()), l.compare("channel", l.readChannel())...)
		return len(wrong) == 0
	})
	if !agree {
		l.t.Fatalf("%s\n%s", strings.Join(wrong, "\n"), l.request("GET", "/bridges", "", nil))
	}
}

func (l *bridgeLedger) compare(side string, shown []bridgedPart) (wrong []string) {
	surplus := map[bridgedPart]int{}
	for _, part := range shown {
		surplus[part]++
	}
	for _, m := range l.written {
		surplus[bridgedPart{root: m.root, text: m.text}]--
		if m.file {
			surplus[bridgedPart{root: m.root, file: m.name, content: m.name}]--
		}
	}
	for part, n := range surplus {
		isPairingNotice := n == 1 && strings.Contains(part.text, "paired this")
		isGapNotice := side == "room" && strings.HasPrefix(part.text, "Gap in the bridge from Slack: New messages since")
		if n != 0 && !isPairingNotice && !isGapNotice {
			wrong = append(wrong, fmt.Sprintf("%s: %+d of %+v", side, n, part))
		}
	}
	return wrong
}

func (l *bridgeLedger) readChannel() (shown []bridgedPart) {
	names := map[string]string{}
	for _, m := range l.slack.Messages(l.channel) {
		name, _, _ := strings.Cut(m.Text, " ")
		names[m.ID], l.slackIDs[name] = name, m.ID
		for _, f := range m.Files {
			shown = append(shown, bridgedPart{root: names[m.ThreadID], file: f.Name, content: string(f.Content)})
		}
		if m.UserID == l.user || len(m.Files) == 0 { // the text of the bot's upload only names its sender
			shown = append(shown, bridgedPart{root: names[m.ThreadID], text: m.Text})
		}
	}
	return shown
}

func (l *bridgeLedger) readRoom() (shown []bridgedPart) {
	names := map[string]string{}
	for after, more := int64(0), true; more; {
		var page shape.ItemPage
		l.api("GET", fmt.Sprintf("%s/messages?limit=200&after=%d", l.room, after), nil, &page)
		more = page.More
		for _, it := range page.Items {
			after = it.Position
			if it.Kind != "message" || it.DeletedAt != nil {
				continue
			}
			root := ""
			if it.ThreadID != nil {
				root = names[*it.ThreadID]
			}
			name, _, _ := strings.Cut(it.Body, " ")
			names[it.ID], l.roomIDs[name] = name, it.ID
			shown = append(shown, bridgedPart{root: root, text: it.Body})
			shown = append(shown, l.readFiles(root, it)...)
		}
	}
	return shown
}

func (l *bridgeLedger) readFiles(root string, it shape.Item) (shown []bridgedPart) {
	var files []struct{ Filename, MXC string }
	testkit.NoError(l.t, json.Unmarshal(it.Attachments, &files))
	for _, f := range files {
		if l.contents[f.MXC] == "" {
			l.contents[f.MXC] = string(l.request("GET", l.room+"/media?mxc="+url.QueryEscape(f.MXC), "", nil))
		}
		shown = append(shown, bridgedPart{root: root, file: f.Filename, content: l.contents[f.MXC]})
	}
	return shown
}
