package slack_test

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/transport/chat/chattest"
	"signalbox/transport/chat/slack"
	"signalbox/transport/chat/slack/slacktest"
)

func TestSuite(t *testing.T) {
	for name, private := range map[string]bool{"public": false, "private": true} {
		t.Run(name, func(t *testing.T) {
			chattest.Run(t, func(t *testing.T) chattest.World {
				p := newPeer(t, private)
				bad := slack.Options{URL: p.mock.URL, BotToken: "xoxb-" + chattest.BadToken, AppToken: "xapp-" + chattest.BadToken}
				return chattest.World{Service: newService(t, p.mock.Options()), BadCredentials: newService(t, bad), Channel: "#ops", Peer: p}
			})
		})
	}
}

func TestAnAppWithoutTheScopeForReactionsKeepsWorking(t *testing.T) {
	p := newPeer(t, false)
	p.mock.RevokeScope("reactions:read")
	s := newService(t, p.mock.Options())
	_, err := s.Identify(t.Context())
	testkit.NoError(t, err)
	inbox := chattest.NewInbox(testkit.Must(s.Join(t.Context(), "#ops")))
	inbox.Listen(t, s)
	order := p.Post("", "deploy")
	p.React(order, "🛑")
	inbox.Await(t, chat.Posted, p.Post(order, "!stop"))
}

func newService(t *testing.T, o slack.Options) *slack.Service {
	t.Helper()
	s, err := slack.New(o)
	testkit.NoError(t, err)
	return s
}

type peer struct {
	mock          *slacktest.Server
	channel, user string
}

func newPeer(t *testing.T, private bool) peer {
	mock := slacktest.Start(t)
	p := peer{mock, mock.AddChannel("ops", private), mock.AddUser("ann")}
	if private {
		mock.Invite(p.channel)
	}
	return p
}

func (p peer) UserID() string                     { return p.user }
func (p peer) Mention(userID, text string) string { return p.Post("", "<@"+userID+"> "+text) }
func (p peer) Edit(id, text string)               { p.mock.Edit(p.channel, id, text) }
func (p peer) Delete(id string)                   { p.mock.Delete(p.channel, id) }

func (p peer) Post(threadID, text string) string {
	return p.mock.Post(p.channel, slacktest.Message{UserID: p.user, ThreadID: threadID, Text: text})
}

func (p peer) React(id, emoji string) {
	p.mock.React(p.channel, id, p.user, map[string]string{"🛑": "octagonal_sign", "👍": "+1"}[emoji])
}

func (p peer) RemoveSomebody() string {
	leaver := p.mock.AddUser("leaver")
	p.mock.Remove(p.channel, leaver)
	return leaver
}

func (p peer) Upload(name string, content []byte) string {
	return p.share(slacktest.File{Name: name, Content: content})
}

func (p peer) share(f slacktest.File) string {
	return p.mock.Post(p.channel, slacktest.Message{UserID: p.user, Files: []slacktest.File{f}})
}

func (p peer) Messages() (all []chattest.Message) {
	for _, m := range p.mock.Messages(p.channel) {
		seen := chattest.Message{ID: m.ID, ThreadID: m.ThreadID, SenderID: m.UserID, SenderName: m.Username, Text: m.Text}
		for _, pinged := range m.Pings {
			if !strings.HasPrefix(pinged, "U") {
				pinged = chattest.Everyone
			}
			seen.Notifies = append(seen.Notifies, pinged)
		}
		for _, f := range m.Files {
			seen.FileName, seen.File = f.Name, f.Content
		}
		all = append(all, seen)
	}
	return all
}
