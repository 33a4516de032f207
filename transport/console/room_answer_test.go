package console_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/sample"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/roomclient"
)

func TestAnAgentsFirstAnswerShowsUnderTheQuestion(t *testing.T) {
	t.Parallel()
	r := newProposalRig(t)
	say := func(body, thread string) string {
		var posted shape.Posted
		r.s.Do("POST", r.room+"/messages", shape.NewMessage{Body: body, ThreadID: thread, RequestID: body}, 201, &posted)
		return posted.Item.ID
	}
	answer := func(body, thread string) {
		message := map[string]any{"room_id": strings.TrimPrefix(r.room, "/rooms/"), "body": body, "thread_id": thread}
		testkit.NoError(t, r.bot.Op(t.Context(), roomclient.Caller{}, "post_message", message, nil))
	}
	countsAsRead := func(p seen) bool { return strings.Contains(p.html, " data-shown=") }

	question := say("how full are the disks?", "")
	answer(strings.Repeat("Mostly fine. ", 30)+"\n\nOnly **attic** is full. "+hostile, question)
	if !countsAsRead(r.olga.get(r.room).shows("Only attic is full.", "1 reply").lacks("full answer")) {
		t.Error("a whole answer does not count as read")
	}
	answer("a second answer", question)
	say("thank you", question)
	if countsAsRead(r.olga.get(r.room).shows("Only attic is full.", "3 replies", "thank you").lacks("a second answer")) {
		t.Error("folded replies count as read")
	}

	answer(strings.Repeat("word ", 500)+"the end", say("and in detail?", ""))
	if countsAsRead(r.olga.get(r.room).shows("Open the thread for the full answer").lacks("the end")) {
		t.Error("a part of an answer counts as read")
	}
}

func TestARoomsCommandNamesItsUser(t *testing.T) {
	t.Parallel()
	r := newRoomRig(t)
	r.ada.get(r.support).shows("--as " + sample.AdaEmail)

	// Her own key takes that line too, and still speaks for nobody else.
	token := r.ada.post("/keys/new", "name", "mine", "role", "admin", "rooms", "all").first(`(z4k_[\w-]{20,})`)
	withKey := func(method, path, body string) int {
		request := testkit.Must(http.NewRequestWithContext(t.Context(), method, r.s.URL()+"/api/v1"+path, strings.NewReader(body)))
		request.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}}
		response := testkit.Must(r.s.Client().Do(request))
		response.Body.Close()
		return response.StatusCode
	}
	var users []shape.Person
	r.s.Do("GET", "/people", nil, 200, &users)
	for email, want := range map[string]int{sample.AdaEmail: http.StatusCreated, sample.BenEmail: http.StatusForbidden} {
		user := users[slices.IndexFunc(users, func(p shape.Person) bool { return p.Email == email })]
		if got := withKey("POST", r.support+"/messages", `{"body": "hello", "request_id": "`+user.ID+`", "as": "`+user.ID+`"}`); got != want {
			t.Errorf("as %s: status %d, want %d", email, got, want)
		}
	}
}
