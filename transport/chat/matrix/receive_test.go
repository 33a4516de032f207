package matrix

import (
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/bridge/chat"
	"signalbox/transport/chat/chattest"
)

// exclusiveBounds is a homeserver with five messages, whose tokens name events. It returns two at a time, and not the one at "to".
func exclusiveBounds(w http.ResponseWriter, r *http.Request) {
	if !strings.HasSuffix(r.URL.Path, "/messages") {
		_, _ = w.Write(encode(object{"membership": "join"}))
		return
	}
	from, _ := strconv.Atoi(r.FormValue("from"))
	to, err := strconv.Atoi(r.FormValue("to"))
	if err != nil {
		to = 6
	}
	page := object{}
	var chunk []object
	for n := from + 1; n < to && len(chunk) < 2; n++ {
		chunk = append(chunk, object{"type": "m.room.message", "event_id": strconv.Itoa(n), "sender": "@ann:x", "content": object{"body": "hi"}})
		page["end"] = strconv.Itoa(n)
	}
	page["chunk"] = chunk
	_, _ = w.Write(encode(page))
}

func TestCatchingUpKeepsTheEventAtTheCursor(t *testing.T) {
	home := httptest.NewServer(http.HandlerFunc(exclusiveBounds))
	defer home.Close()
	s := testkit.Must(New(Options{URL: home.URL, Token: "secret"}))
	s.self.Store(new("@bot:x"))
	inbox := chattest.NewInbox(chat.Channel{ID: "!r"})
	var update roomUpdate
	update.Timeline.Limited = true
	testkit.NoError(t, receiver{s, inbox, "@bot:x"}.deliver(t.Context(), chat.Batch{ChannelID: "!r", Cursor: "5"}, "1", &update))
	var got string
	for _, e := range inbox.All().Events {
		got += e.MessageID
	}
	if got != "2345" {
		t.Errorf("got the messages %s", got)
	}
}
