package e2e

import (
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/transport/sim/roomclient"
)

func TestMediaHandlesAndLowerCaseBearer(t *testing.T) {
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now()))
	sender, reader := enlist(s, "sender"), enlist(s, "reader")
	roomID := seats(s, "plaza", sender, reader)
	live, _ := join(t, "websocket", reader, opening(covering))
	send := func(method, path, kind, body string) string {
		t.Helper()
		req, err := http.NewRequestWithContext(limit(t), method, s.URL()+path, strings.NewReader(body))
		must(t, err)
		req.Header = http.Header{"Authorization": {"bearer " + sender.Token.Reveal()}, "Content-Type": {kind},
			"Accept": {"application/json, text/event-stream"}}
		resp, err := sender.HTTP.Do(req)
		must(t, err)
		defer resp.Body.Close()
		answer, err := io.ReadAll(resp.Body)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %d %s, %v", path, resp.StatusCode, answer, err)
		}
		return string(answer)
	}
	send("POST", "/mcp", "application/json", `{"jsonrpc":"2.0","id":1,"method":"initialize",
		"params":{"protocolVersion":"2025-06-18","capabilities":{},"clientInfo":{"name":"t","version":"1"}}}`)
	media := "/agents/" + sender.AgentID.String() + "/rooms/" + roomID + "/media"
	answer := send("POST", media, "multipart/form-data; boundary=b",
		"--b\r\nContent-Disposition: form-data; name=files; filename=a.txt\r\n\r\nhello\r\n--b--\r\n")
	found := regexp.MustCompile(`"mxc":"(switch-media://([0-9a-f]{32}))"`).FindStringSubmatch(answer)
	if found == nil {
		t.Fatalf("no handle in %s", answer)
	}
	var history json.RawMessage
	must(t, reader.Op(limit(t), roomclient.Caller{}, "read_context", object{"room_id": roomID}, &history))
	replay, _ := join(t, "sse", reader, opening(covering, resuming(0)))
	for _, told := range [][]byte{history, next(t, live, "message", nil).Data, next(t, replay, "message", nil).Data} {
		if !strings.Contains(string(told), found[0]) {
			t.Errorf("no %s in %s", found[0], told)
		}
	}
	for _, key := range []string{found[1], found[2], uuid.MustParse(found[2]).String()} {
		if got := send("GET", media+"?mxc="+url.QueryEscape(key), "", ""); got != "hello" {
			t.Errorf("%s gives %q", key, got)
		}
	}
}

func TestTransactionIDMakesOneMessage(t *testing.T) {
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Now()))
	bot, other := enlist(s, "bot"), enlist(s, "other")
	plaza, yard := seats(s, "plaza", bot, other), seats(s, "yard", bot)
	// post calls on a new connection, which claims the rooms.
	post := func(who *roomclient.Config, path, key string, body object, rooms ...string) (string, error) {
		o, cfg := opening(claiming(rooms...)), *back(s, who)
		stream, _ := join(t, "sse", back(s, who), o)
		defer stream.Drop()
		cfg.Header = http.Header{"X-Switch-Client-Txn-Id": {key}, "X-Switch-Connection-Id": {o.ConnectionID}}
		var answer json.RawMessage
		err := cfg.Do(limit(t), "POST", "/agents/"+who.AgentID.String()+path, body, nil, &answer)
		return regexp.MustCompile(`"event_id":"[^"]+"`).FindString(string(answer)), err
	}
	const plain = "/ops/post_message"
	posts := map[string]object{plain: {"body": "hi"}, "/message": {"room_id": plaza, "content": "hi"},
		"/ops/send_targeted_message": {"body": "hi", "target_names": []string{"other"}}}
	first := map[string]string{}
	for path, body := range posts {
		id, err := post(bot, path, path, body, plaza)
		must(t, err)
		first[path] = id
	}
	s.Restart()
	for path, body := range posts {
		for _, rooms := range [][]string{{plaza}, {yard}, nil} {
			if id, err := post(bot, path, path, body, rooms...); id == "" || id != first[path] {
				t.Errorf("%s in %v: %s, %v; want %s", path, rooms, id, err, first[path])
			}
		}
	}
	if id, err := post(other, plain, plain, posts[plain], plaza); err != nil || id == first[plain] {
		t.Errorf("another agent with the same key: %s, %v", id, err)
	}
	for key, want := range map[string]string{plain: "X-Switch-Client-Txn-Id", "new": "connect_to_room"} {
		if _, err := post(bot, plain, key, object{"body": "else"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("key %s: %v, want a refusal that names %s", key, err, want)
		}
	}
	if n := s.Count(`SELECT count(*) FROM room_items WHERE kind = 'message'`); n != 4 {
		t.Errorf("%d messages, want 4", n)
	}
}
