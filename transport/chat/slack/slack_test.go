package slack_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/transport/chat/chattest"
	"signalbox/transport/chat/slack"
	"signalbox/transport/chat/slack/slacktest"
)

type rig struct {
	peer
	service *slack.Service
	inbox   *chattest.Inbox
}

func newRig(t *testing.T) rig {
	p := newPeer(t, false)
	service := newService(t, p.mock.Options())
	channel, err := service.Join(t.Context(), p.channel)
	testkit.NoError(t, err)
	return rig{p, service, chattest.NewInbox(channel)}
}

func (r rig) outgoing(threadID string, file bool) chat.Outgoing {
	m := chat.Outgoing{Key: uuid.New(), ChannelID: r.channel, ThreadID: threadID, SenderName: "@here <!here>", Text: "<!subteam^S1> https://x.test"}
	if file {
		m.Upload = &chat.Upload{Name: "a.txt", Size: 1, Open: func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("a")), nil }}
	}
	return m
}

func wantError(t *testing.T, err error, part string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "-token") {
		t.Errorf("got %v, want %q and no token", err, part)
	}
}

func TestWrongTokens(t *testing.T) {
	mock := slacktest.Start(t)
	for want, tokens := range map[string][2]string{
		"swapped":                     {slacktest.AppToken, slacktest.BotToken},
		"must start with xoxb-":       {"xoxp-token", slacktest.AppToken},
		"must start with xapp-":       {slacktest.BotToken, ""},
		"refused the bot token":       {"xoxb-token", slacktest.AppToken},
		"app-level token was refused": {slacktest.BotToken, "xapp-token"},
		"different Slack apps":        {slacktest.BotToken, slacktest.OtherAppToken},
	} {
		s, err := slack.New(slack.Options{URL: mock.URL, BotToken: tokens[0], AppToken: tokens[1]})
		if err == nil {
			_, err = s.Identify(t.Context())
		}
		wantError(t, err, want)
	}
	mock.RevokeScope("files:read")
	_, err := newService(t, mock.Options()).Identify(t.Context())
	wantError(t, err, "lacks the scopes files:read;")
}

func TestJoin(t *testing.T) {
	r := newRig(t)
	for i := range 40 {
		r.mock.AddChannel(fmt.Sprint("other-", i), false)
	}
	r.mock.Archive(r.channel)
	r.channel = r.mock.AddChannel("secret", true)
	for name, want := range map[string]string{"secret": "/invite", r.channel: "/invite", "ops": "archived", "D0123": "direct message"} {
		_, err := r.service.Join(t.Context(), name)
		wantError(t, err, want)
	}
	r.mock.Invite(r.channel)
	r.Post(r.Post("", "before pairing"), "too")
	for _, name := range []string{"#Secret", r.channel, r.mock.URL + "/archives/" + r.channel + "/p1", r.mock.URL + "/client/T1/" + r.channel} {
		c, err := r.service.Join(t.Context(), name)
		testkit.NoError(t, err)
		inbox := chattest.NewInbox(c)
		inbox.Listen(t, r.service)()
		if c.ID != r.channel || !c.Private || c.Members != 2 || len(inbox.All().Events) > 0 {
			t.Errorf("%s: got %+v and %+v", name, c, inbox.All())
		}
	}
}

func TestRemovedBot(t *testing.T) {
	r := newRig(t)
	r.inbox.Listen(t, r.service)
	r.mock.Kick(r.channel)
	testkit.Eventually(t, "the channel is broken", func() bool { return strings.Contains(r.inbox.All().Broken, "/invite") })
	_, err := r.service.Send(t.Context(), r.outgoing("", false))
	wantError(t, err, "not in the channel")
	if errors.Is(err, chat.ErrRejected) {
		t.Error("the message does not wait for the bot's return")
	}
}

// failingInbox acts once it is connected, and stores no event.
type failingInbox struct {
	*chattest.Inbox
	act func()
}

func (in failingInbox) Connected() { in.act() }

func (in failingInbox) Store(_ context.Context, b chat.Batch) error {
	if len(b.Events) > 0 {
		return errors.New("the disk is full")
	}
	return nil
}

func TestAcknowledgesAfterStoring(t *testing.T) {
	r := newRig(t)
	var id string
	err := r.service.Receive(t.Context(), r.inbox.Subscriptions(), failingInbox{r.inbox, func() {
		id = r.Post("", "first")
		r.Edit(id, "second")
	}})
	wantError(t, err, "disk is full")
	testkit.Eventually(t, "the socket has closed", func() bool { return r.mock.Sockets() == 0 })
	if r.mock.Unacknowledged() != 2 {
		t.Fatal("an event was acknowledged but not stored")
	}
	r.Edit(id, "third")
	r.inbox.Listen(t, r.service)
	r.mock.Retry()
	testkit.Eventually(t, "the retries are acknowledged", func() bool { return r.mock.Unacknowledged() == 0 })
	for _, e := range r.inbox.All().Events {
		if e.Text != "third" {
			t.Errorf("a retry brought back an old text: %+v", e)
		}
	}
}

func TestSocketModeTurnedOff(t *testing.T) {
	r := newRig(t)
	err := r.service.Receive(t.Context(), r.inbox.Subscriptions(), failingInbox{r.inbox, func() { r.mock.Disconnect("link_disabled") }})
	wantError(t, err, "Socket Mode turned off")
}

func TestRotationsAreSilent(t *testing.T) {
	r := newRig(t)
	r.inbox.Listen(t, r.service)
	for _, rotate := range []func(){r.mock.Rotate, func() { r.mock.Disconnect("refresh_requested") }, r.mock.Rotate} {
		r.mock.Advance(5 * time.Hour)
		rotate()
		r.inbox.Await(t, chat.Posted, r.Post("", "during"))
		testkit.Eventually(t, "a new socket is open", func() bool { return r.mock.Sockets() == 1 })
		before := r.mock.Unacknowledged()
		r.inbox.Await(t, chat.Posted, r.Post("", "after"))
		testkit.Eventually(t, "it is acknowledged", func() bool { return r.mock.Unacknowledged() <= before })
	}
	all := r.inbox.All()
	if all.Gap != "" || len(all.Events) != 6 {
		t.Errorf("got %+v", all)
	}
}

func TestCatchUpOfEditsAndDeletions(t *testing.T) {
	for _, c := range []struct {
		offline   time.Duration
		gap       bool
		deletions int
	}{
		{time.Minute, false, 3},
		{time.Hour, true, 3},
		{48 * time.Hour, true, 0}, // the workspace's retention may have removed them
	} {
		r := newRig(t)
		root, lone := r.Post("", "root"), r.Post("", "lone")
		edited, reply := r.Post(root, "edited"), r.Post(root, "reply")
		r.mock.Advance(time.Minute)
		r.inbox.Listen(t, r.service)()
		r.Edit(edited, "changed")
		for _, id := range []string{root, lone, reply} {
			r.Delete(id)
		}
		r.mock.Advance(c.offline)
		r.mock.RateLimit("conversations.history", 0)
		r.mock.RateLimit("conversations.replies", 0)
		r.inbox.Listen(t, r.service)()
		r.inbox.Await(t, chat.Edited, edited)
		all := r.inbox.All()
		if len(all.Events) != 5+c.deletions || (all.Gap != "") != c.gap {
			t.Errorf("after %v: got %+v", c.offline, all)
		}
	}
}

func TestCutCatchUpIsAGap(t *testing.T) {
	needs.Time(t)
	r := newRig(t)
	for range 5100 {
		r.Post("", "a")
	}
	r.inbox.Listen(t, r.service)
	all := r.inbox.All()
	if !strings.Contains(all.Gap, fmt.Sprint("Only the last ", len(all.Events))) {
		t.Errorf("%d events, and the gap %q", len(all.Events), all.Gap)
	}
}

func TestLostResponses(t *testing.T) {
	for _, method := range []string{"chat.postMessage", "files.getUploadURLExternal", "files.completeUploadExternal", "files.info"} {
		r := newRig(t)
		gone := r.Post("", "gone")
		r.Delete(gone)
		for _, thread := range []string{"", r.Post("", "root"), gone} {
			before := len(r.Messages())
			bury := func() {
				for range 20 {
					r.Post(thread, "on another page")
				}
			}
			m := r.outgoing(thread, method != "chat.postMessage")
			bury()
			r.mock.LoseResponse(method)
			_, err := r.service.Send(t.Context(), m)
			wantError(t, err, "without a response")
			bury()
			m.FirstAttempt = time.Now()
			id, err := newService(t, r.mock.Options()).Send(t.Context(), m)
			added := len(r.Messages()) - before
			if err != nil || id == "" || added != 41 {
				t.Errorf("%s in thread %q: %d messages, %v", method, thread, added, err)
			}
		}
	}
}

func TestRateLimits(t *testing.T) {
	r := newRig(t)
	r.mock.RateLimit("chat.postMessage", 7*time.Second)
	_, err := r.service.Send(t.Context(), r.outgoing("", false))
	limit, ok := errors.AsType[*chat.RateLimitError](err)
	if !ok || limit.RetryAfter != 7*time.Second {
		t.Errorf("got %v", err)
	}
	for range 10 {
		r.mock.RateLimit("files.info", 0)
	}
	_, err = r.service.Send(t.Context(), r.outgoing("", true))
	if err == nil || errors.As(err, &limit) {
		t.Errorf("an accepted upload is reported as %v", err)
	}
}

func TestNoPingsPreviewsOrLeftoverFiles(t *testing.T) {
	r := newRig(t)
	for _, file := range []bool{false, true} {
		id, err := r.service.Send(t.Context(), r.outgoing("", file))
		testkit.NoError(t, err)
		m := r.mock.Messages(r.channel)[0]
		testkit.NoError(t, r.service.Delete(t.Context(), r.channel, id))
		if m.Unfurls || len(m.Pings) > 0 || r.mock.Files() > 0 {
			t.Errorf("got %+v, and %d files are left", m, r.mock.Files())
		}
	}
}

func TestTheTokenFollowsNoRedirect(t *testing.T) {
	r := newRig(t)
	r.inbox.Listen(t, r.service)
	private := r.inbox.Await(t, chat.Posted, r.share(slacktest.File{Content: []byte("x")})).Files[0]
	e := r.inbox.Await(t, chat.Posted, r.share(slacktest.File{RedirectTo: "/files-pri/" + private.Handle}))
	_, err := r.service.Download(t.Context(), e.Files[0])
	wantError(t, err, "sign-in page")
}

func TestDownloadsStayAtSlack(t *testing.T) {
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("another server got a request") }))
	defer other.Close()
	r := newRig(t)
	r.inbox.Listen(t, r.service)
	for _, f := range []slacktest.File{{URL: other.URL}, {RedirectTo: other.URL}, {RedirectTo: "/signin"}, {External: true}} {
		e := r.inbox.Await(t, chat.Posted, r.share(f))
		_, err := r.service.Download(t.Context(), e.Files[0])
		if !errors.Is(err, chat.ErrRejected) {
			t.Errorf("%+v: got %v", f, err)
		}
	}
}

// A bridge ignores an edit that is older than the last one, so the history and the socket must agree on their order.
func TestEditsKeepTheirOrder(t *testing.T) {
	r := newRig(t)
	id := r.Post("", "first")
	r.Edit(id, "from the history")
	stop := r.inbox.Listen(t, r.service)
	r.Edit(id, "from the socket")
	r.inbox.Await(t, chat.Posted, r.Post("", "end"))
	stop()
	r.Edit(id, "from the history again")
	r.inbox.Listen(t, r.service)
	edits := slices.DeleteFunc(slices.Clone(r.inbox.All().Events), func(e chat.Event) bool { return e.Kind != chat.Edited })
	if len(edits) != 3 || !slices.IsSortedFunc(edits, func(a, b chat.Event) int { return a.At.Compare(b.At) }) {
		t.Errorf("got %+v", edits)
	}
}

// A crash can fall between storing a message and storing the cursor that names it.
func TestRetryOfADeletedMessage(t *testing.T) {
	r := newRig(t)
	var id string
	err := r.service.Receive(t.Context(), r.inbox.Subscriptions(), failingInbox{r.inbox, func() { id = r.Post("", "oops") }})
	wantError(t, err, "disk is full")
	testkit.Eventually(t, "the socket has closed", func() bool { return r.mock.Sockets() == 0 })
	r.Delete(id)
	r.inbox.Listen(t, r.service)
	r.mock.Retry()
	r.inbox.Await(t, chat.Deleted, id)
}

func TestRetryFromBeforePairing(t *testing.T) {
	r := newRig(t)
	err := r.service.Receive(t.Context(), r.inbox.Subscriptions(), failingInbox{r.inbox, func() { r.Post("", "@helper deploy") }})
	wantError(t, err, "disk is full")
	testkit.Eventually(t, "the socket has closed", func() bool { return r.mock.Sockets() == 0 })
	inbox := chattest.NewInbox(testkit.Must(r.service.Join(t.Context(), r.inbox.All().ChannelID)))
	inbox.Listen(t, r.service)
	r.mock.Retry()
	testkit.Eventually(t, "the retry is acknowledged", func() bool { return r.mock.Unacknowledged() == 0 })
	if len(inbox.All().Events) > 0 {
		t.Errorf("got %+v", inbox.All().Events)
	}
}

func TestRefusedThreadsAreAGap(t *testing.T) {
	r := newRig(t)
	r.mock.Refuse("conversations.replies")
	root := r.Post("", "root")
	r.Post(root, "missed")
	r.inbox.Listen(t, r.service)
	r.inbox.Await(t, chat.Posted, root)
	r.inbox.Await(t, chat.Posted, r.Post(root, "live"))
	if !strings.Contains(r.inbox.All().Gap, "conversations.replies") {
		t.Errorf("got %+v", r.inbox.All())
	}
	m := r.outgoing(root, false)
	m.FirstAttempt = time.Now()
	err := r.service.Delete(t.Context(), r.channel, testkit.Must(r.service.Send(t.Context(), m)))
	if !errors.Is(err, chat.ErrRejected) || len(r.Messages()) != 3 {
		t.Errorf("got %v and %+v", err, r.Messages())
	}
}
