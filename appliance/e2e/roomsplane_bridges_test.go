package e2e

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/condition"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
	"signalbox/transport/chat/slack/slacktest"
	"signalbox/transport/s3/s3test"
	"signalbox/transport/sim/roomclient"
)

// pairedSlack is a private channel of the mock that is paired with a room.
type pairedSlack struct {
	*slacktest.Server
	s           *appliancetest.Server
	id, channel string
}

func pairSlack(t *testing.T, s *appliancetest.Server, roomID any) pairedSlack {
	return pairSlackAs(t, s, "team", roomID)
}

func pairSlackAs(t *testing.T, s *appliancetest.Server, name string, roomID any) pairedSlack {
	p := pairedSlack{Server: slacktest.Start(t), s: s}
	p.channel = p.AddChannel("ops", true)
	p.Invite(p.channel)
	var b shape.Bridge
	s.Do("POST", "/bridges", map[string]any{"name": name, "kind": "slack", "url": p.URL, "token": p.Options().BotToken,
		"app_token": p.Options().AppToken, "room_id": roomID, "channel": p.channel}, 201, &b)
	p.id = b.ID
	p.awaitStatus("connected")
	p.awaitOutbox() // which has the announcement of the pairing
	return p
}

func (p pairedSlack) status() string { return p.bridge().Status }

func (p pairedSlack) bridge() shape.Bridge {
	var all []shape.Bridge
	p.s.Do("GET", "/bridges", nil, 200, &all)
	return all[slices.IndexFunc(all, func(b shape.Bridge) bool { return b.ID == p.id })]
}

func (p pairedSlack) awaitStatus(status string) {
	p.s.Eventually("the bridge is "+status, func() bool { return p.status() == status })
}

func (p pairedSlack) copies(text string) int {
	return len(slices.DeleteFunc(p.Messages(p.channel), func(m slacktest.Message) bool { return !strings.Contains(m.Text, text) }))
}

func (p pairedSlack) awaitOutbox() {
	p.s.Eventually("the outbox is empty", func() bool { return p.bridge().Waiting() == 0 })
}

func bridgeDown(r *conditionRig) func() {
	r.start()
	down := func(name, in string) func() {
		p := pairSlackAs(r.t, r.Server, name, r.Room(in))
		p.SetDown(true)
		p.awaitStatus("failing")
		return func() {
			p.bringUp()
			p.awaitStatus("connected")
		}
	}
	r.second = func() func() { return down("other", "dev") }
	return down("team", "ops")
}

func (p pairedSlack) bringUp() {
	p.SetDown(false)
	p.s.Do("PATCH", "/bridges/"+p.id, `{"is_enabled":true}`, 200, nil) // ends the pause between attempts
}

func TestABridgesConnectionAndItsPairsAreSeparateCases(t *testing.T) {
	t.Parallel()
	r := &conditionRig{t: t, row: condition.BridgeFailing}
	r.start()
	ops, dev := r.Room("ops"), r.Room("dev")
	p := pairSlack(t, r.Server, ops)
	lost := p.AddChannel("dev", true)
	p.Invite(lost)
	pair := "/bridges/" + p.id + "/rooms/" + dev.String()
	r.calling("PUT", pair, map[string]any{"channel": lost})()
	p.awaitStatus("connected")
	p.awaitOutbox()
	p.Kick(lost)
	want := []string{"opened chat bridge team has lost the channel of room dev"}
	r.wantTitles(want...)

	p.SetDown(true)
	r.Eventually("the connection's error", func() bool { return r.Count(`SELECT count(*) FROM bridges WHERE error <> ''`) == 1 })
	testkit.Must(r.Say(ops, "hello"))
	r.Eventually("the send error", func() bool { return r.Count(`SELECT count(*) FROM bridge_pairs WHERE error <> ''`) == 2 })
	want = append(want, "opened chat bridge team is failing: .*")
	r.wantTitles(want...)

	p.bringUp()
	r.Eventually("the message is sent", func() bool { return p.copies("hello") == 1 })
	want = append(want, "recovered Resolved: chat bridge team works again")
	r.wantTitles(want...)

	r.calling("DELETE", pair, nil)()
	r.wantTitles(append(want, "removed Closed: chat bridge team has lost the channel of room dev")...)
}

func TestAgentsSeeTheBridge(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	bot := s.RoomAgent("bot")
	ops := s.Room("ops", bot)
	p := pairSlack(t, s, ops)
	if who := s.Text(`SELECT write_visibility FROM rooms WHERE name = 'ops'`); who != "private" {
		t.Errorf("joining the room of a private channel is %s", who)
	}
	open := roomclient.Current(uuid.NewString())
	open.Scope = "all"
	stream := testkit.Must(roomclient.Dial(limit(t), &bot, open))
	defer stream.Drop()
	appliancetest.Attach(limit(t), t, &bot, stream)
	p.Post(p.channel, slacktest.Message{UserID: p.AddUser("eve"), Text: "@bot hello"})
	contains := func(got json.RawMessage, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if !strings.Contains(string(got), part) {
				t.Errorf("%s lacks %s", got, part)
			}
		}
	}
	contains(testkit.Must(stream.NextEvent(limit(t))).Data, `"bridge_id":"`+p.id, `"channel_type":"channel_private"`, `"addressed":false`)
	var got json.RawMessage
	must(t, bot.Op(limit(t), roomclient.Caller{}, "list_bridges", struct{}{}, &got))
	contains(got, p.id+`","type":"slack","display_name":"team","status":"connected","is_default":false,"can_create_channels":false`)
	must(t, bot.Op(limit(t), roomclient.Caller{}, "get_room_detail", map[string]any{"room_id": ops}, &got))
	contains(got, p.id, "eve (Slack guest")
	s.Do("DELETE", "/bridges/"+p.id, nil, 204, nil)
	contains(testkit.Must(stream.NextEvent(limit(t))).Data, `"bridge_id":null,"channel_type":"channel_public"`)
}

func TestBridgeIsPreviewedExplainedAndCounted(t *testing.T) {
	t.Parallel()
	r := newTeamRig(t)
	r.create("team", "ann", teamChannel)
	r.want(201, "local", `POST /api/v1/room-grants {"agent_id":"$ann_bot","room_ids":["$ops"],"project":"default"}`)
	r.contains("local", "GET /api/v1/rooms/$ops/bridge-preview", "ann_bot can quote tasks, arguments and errors of project default", "default/team")
	p := pairSlack(t, r.Server, r.ids["ops"])
	r.create("said", "ann", `POST /api/v1/rooms/$ops/messages {"body":"hello","request_id":"1"}`)
	p.awaitOutbox()
	r.responds(200, "ann", "GET /api/v1/rooms/messages/$said/explain", `"code":"sent"`)
	r.responds(200, "ann", "GET /api/v1/rooms/messages/$said/explain?agent=$ann_bot", "Sent the text to")
	r.alike("ben", "GET /api/v1/rooms/messages/$it/explain", "said")
	r.Eventually("it is counted, like the announcement", func() bool {
		return r.Metric(`signalbox_bridge_events_total{kind="slack",outcome="sent"}`) == 2 && r.Metric("signalbox_bridge_outbox") == 0
	})
}

func TestAnOrderFromSlackHasAStatusAndIsCancelledByAReaction(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := appliancetest.Start(t)
	bot := enlist(s, "bot")
	request(t, s, "POST", "/agents/"+bot.AgentID.String()+"/runs/poll", `{"max_turns":1,"max_age_seconds":3600}`, "Authorization", "Bearer "+bot.Token.Reveal())
	p := pairSlack(t, s, seats(s, "ops", bot))
	s.Do("PUT", "/bridges/"+p.id+"/agents/"+bot.AgentID.String(), nil, 204, nil)
	eve := p.AddUser("eve")
	order := p.Post(p.channel, slacktest.Message{UserID: eve, Text: "@bot deploy"})
	s.Eventually("the status", func() bool { return p.copies("*Queued*") == 1 })
	status := p.Messages(p.channel)[2].ID

	s.Stop()
	p.React(p.channel, status, eve, "octagonal_sign")
	s.Restart()
	s.Eventually("the status changes", func() bool { return p.copies("*Cancelled*") == 1 })
	if all := p.Messages(p.channel); len(all) != 3 || all[2].ID != status || all[2].ThreadID != order || all[2].Broadcast {
		t.Errorf("the channel: %+v", all)
	}
}

func TestRestoredBridgeSendsNothingTwice(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	ops := s.Room("ops", s.RoomAgent("bot"))
	p := pairSlack(t, s, ops)
	p.RateLimit("chat.postMessage", time.Hour)
	testkit.Must(s.Say(ops, "backlog 1"))
	testkit.Must(s.Say(ops, "backlog 2"))
	s.Eventually("the first attempt", func() bool { return p.Calls("chat.postMessage") == 2 })
	backup := backUpServer(t, s)
	s.Restart()
	p.awaitOutbox()
	p.Post(p.channel, slacktest.Message{UserID: p.AddUser("eve"), Text: "since the backup"})
	restoreServer(t, s, backup)
	p.awaitStatus("connected")
	p.awaitOutbox()
	if p.copies("backlog") != 2 || p.copies("Fetched 1 earlier message") != 1 {
		t.Errorf("the channel: %+v", p.Messages(p.channel))
	}
}

func TestASlowFileDelaysNoAcknowledgementAndCanBeDeleted(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	p := pairSlack(t, s, s.Room("ops", s.RoomAgent("bot")))
	eve, released := p.AddUser("eve"), make(chan struct{})
	key := slacktest.File{Name: "id_rsa", Content: []byte("hunter2"), HeldUntil: released}
	p.Post(p.channel, slacktest.Message{UserID: eve, Text: "first", Files: []slacktest.File{key}})
	s.Eventually("the download begins", func() bool { return p.Calls("files.info") == 1 })
	p.Post(p.channel, slacktest.Message{UserID: eve, Text: "second"})
	s.Eventually("both are acknowledged", func() bool { return p.Unacknowledged() == 0 })
	const written = `SELECT coalesce(group_concat(body, ' ' ORDER BY item_no), '') FROM room_items WHERE body LIKE '%first' OR body = 'second'`
	if got := s.Text(written); got != "" {
		t.Fatalf("the room has %q before the download has ended", got)
	}
	s.Stop()
	close(released)
	s.Restart()
	s.Eventually("both arrive, with the file", func() bool {
		return s.Text(written) == "first second" && s.Count(`SELECT count(*) FROM room_media`) == 1
	})

	p.awaitStatus("connected")
	p.DeleteFile(p.Messages(p.channel)[1].Files[0].ID, "file_deleted")
	s.Eventually("the file is gone", func() bool { return s.Count(`SELECT count(*) FROM room_media`) == 0 })
}

func TestAStreamGetsNoMentionFromABridgeThatStaysBehind(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, frozen())
	bot := enlist(s, "bot")
	ops := seats(s, "ops", bot)
	p := pairSlack(t, s, ops)
	s.Do("PUT", "/bridges/"+p.id+"/agents/"+bot.AgentID.String(), nil, 204, nil)
	p.Post(p.channel, slacktest.Message{UserID: p.AddUser("eve"), Text: "@bot drop database shop"})
	s.Eventually("the mention is queued", func() bool { return s.Count(`SELECT count(*) FROM room_events WHERE flag`) == 1 })
	s.Do("PATCH", "/bridges/"+p.id, `{"is_enabled":false}`, 200, nil)
	speak(t, s, ops, "@bot status")
	addressed := opening(covering, resuming(0))
	addressed.Filter = "addressed"
	first, _ := join(t, "websocket", bot, addressed)
	defer first.Drop()
	advanceUntil(s, time.Second, "the mention is withdrawn", func() bool {
		return s.Count(`SELECT count(*) FROM room_items WHERE body LIKE 'bot did not get this message%'`) == 1
	})
	addressed.ConnectionID = uuid.NewString() // the first connection may have lapsed while the clock was moved
	second, _ := join(t, "websocket", bot, addressed)
	defer second.Drop()
	hears(t, second, "@bot status")
}

func TestReplacedServerDoesNotBridge(t *testing.T) {
	t.Parallel()
	bucket := s3test.Mock(t)
	s := appliancetest.Start(t, frozen(), configure(func(c *config.Config) { c.Offsite = bucket.Config() }))
	ops := s.Room("ops", s.RoomAgent("bot"))
	p := pairSlack(t, s, ops)
	claimElsewhere(t, s)
	advanceUntil(s, time.Second, "the bridge stops", func() bool { return p.status() == "stopped" && p.Sockets() == 0 })
	testkit.Must(s.Say(ops, "meanwhile"))
	p.Post(p.channel, slacktest.Message{UserID: p.AddUser("eve"), Text: "for the other server"})
	if s.Metric("signalbox_bridge_outbox") != 1 {
		t.Error("the message does not wait")
	}
	s.Do("POST", takeOverPath, nil, 200, nil)
	s.Eventually("both sides catch up", func() bool { return p.copies("meanwhile") == 1 && p.copies("Fetched 1 earlier message") == 1 })
}
