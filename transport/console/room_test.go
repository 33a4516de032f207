package console_test

import (
	"bytes"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/api/shape"
	"signalbox/transport/console"
)

// roomRig is the sample shop's rooms, with its admin Ada, and Mia and Ben who are none.
type roomRig struct {
	s             *appliancetest.Server
	ada, mia, ben *visitor
	support       string // path
}

func newRoomRig(t *testing.T) *roomRig {
	s := appliancetest.Start(t)
	sample.Open(t, s.URL(), s.Config.DataDir).FillRooms()
	r := &roomRig{s: s, ada: signedInAs(t, s, sample.AdaEmail, sample.Password), mia: signedInAs(t, s, sample.MiaEmail, sample.Password),
		ben: signedInAs(t, s, sample.BenEmail, sample.Password)}
	r.support = r.ada.get("/rooms/support").path
	return r
}

func (v *visitor) unread(query string) (all shape.UnreadRooms) {
	v.t.Helper()
	if err := json.Unmarshal([]byte(v.get("/unread"+query).shows().html), &all); err != nil {
		v.t.Fatal(err)
	}
	return all
}

func (p seen) first(pattern string) string {
	p.t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(p.html)
	if m == nil {
		p.t.Fatalf("%s has nothing like %s: %s", p.path, pattern, p.text())
	}
	return m[1]
}

func TestTalkingInARoom(t *testing.T) {
	t.Parallel()
	r := newRoomRig(t)
	inSupport := func(v *visitor) shape.UnreadRoom { return v.unread("").Rooms[1] }
	request := uuid.NewString()
	for range 2 {
		r.ben.post(r.support+"/say", "body", "@Mia it is <b>", "request_id", request).shows("it is <b>")
	}
	if u := inSupport(r.mia); u.Unread != 1 || u.Mentions != 1 || u.LastMention.Sender.Name != "Ben Okafor" {
		t.Errorf("Mia's own line and the repeat do not count: %+v", u)
	}
	r.mia.get("/rooms").shows("support @ 1 unread, you are mentioned")
	const badge = "Ben Okafor mentioned you in support"
	r.mia.get("/account").first(`(` + r.support + `#\d+" title="` + badge + `)`)
	if strings.Contains(r.ada.get("/account").html+r.mia.post(r.support+"/read", "position", "999").shows().html, badge) {
		t.Error("a mention shows only to its user, until it is read")
	}
	r.mia.post(r.support+"/read", "position", "1").shows()
	r.mia.post(r.support+"/read", "position", "x").is(422)
	if u := inSupport(r.mia); u.Unread != 0 || u.Read != u.Head || inSupport(r.ada).Unread != 2 {
		t.Errorf("a mark goes neither back nor beyond the end, and is one person's: %+v", u)
	}

	root := r.ben.get(r.support).first(`data-id="([^"]+)"`)
	r.ben.post(r.support+"/say", "body", "in the thread", "thread_id", root).shows("Thread", "Two customers", "in the thread", "@Mia")
	r.ben.get(r.support).shows("1 reply Ben Okafor : in the thread")
	r.ben.get(r.support + "/log?before=2&thread=" + root).first(`(data-through="1")`) // an empty piece vouches for nothing later
	r.ben.get(r.ada.get("/rooms/releases").path + "?thread=" + root).is(404)
	r.ben.post(r.support+"/say", "body", "!!! prod is down, @Adda").shows("Did you mean @Ada?").lacks("automatic")
	r.ben.post(r.support+"/say", "body", "!help").shows("automatic", "!list-agents")
	r.ben.post(r.support+"/say", "body", " ").is(422)
	r.ben.post(r.support+"/say", "body", "x", "visitor", uuid.NewString()).is(403, "omebody else")
	r.ben.post(r.support+"/say", "body", strings.Repeat("ü", 100_000)+" **the end**").shows("Show full message").lacks("the end")
	r.ben.get(fmt.Sprintf("%s/log?after=%d&whole=true", r.support, inSupport(r.ben).Head-1)).first(`(<strong>the end)`)
	signedIn(t, r.s, "viewer").post(r.support+"/say", "body", "x").is(403)

	// Both waits end with the next message, and that of somebody who is removed ends at once.
	head, mark := inSupport(r.ben).Head, r.mia.unread("").Mark
	heard, counted := make(chan seen), make(chan shape.UnreadRooms)
	wait := func(after int64) { heard <- r.ben.get(fmt.Sprintf("%s/log?after=%d&wait=120", r.support, after)) }
	go wait(head)
	go func() { counted <- r.mia.unread("?wait=120&mark=" + mark) }()
	r.ada.post(r.support+"/say", "body", "at last").shows()
	(<-heard).shows("at last").lacks("in the thread")
	if now := <-counted; now.Rooms[1].Head != head+1 {
		t.Errorf("%+v", now)
	}
	go wait(head + 1)
	var room shape.RoomDetail
	r.s.Do("GET", r.support, nil, 200, &room)
	r.ada.post(r.support + "/people/" + room.People[1].PersonID + "/remove").shows("Ben Okafor was removed")
	(<-heard).is(403)
	r.ben.get(r.support + "/log?thread=" + uuid.NewString()).is(403)
	r.ben.post(r.support+"/read", "position", "1").is(403)
}

func TestFilesInARoom(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRoomRig(t)
	content := hostile + strings.Repeat("x", 2<<20) // more than other requests may have
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, _ := form.CreateFormFile("files", "page.html")
	io.WriteString(file, content)
	form.Close()
	answer, err := r.ben.client.Post(r.s.URL()+console.Prefix+r.support+"/media", form.FormDataContentType(), &body)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	id := seen{t: t, html: string(text)}.first(`<data value="([^"]+)"`)

	r.mia.post(r.support+"/say", "body", "mine", "upload_ids", id).is(422, "no upload of yours")
	address := r.ben.post(r.support+"/say", "body", "", "upload_ids", id).shows("page.html 2.0 MiB").first(`href="([^"]+/media[^"]+)"`)
	fetch := func(v *visitor) (*http.Response, string) {
		answer, err := v.client.Get(r.s.URL() + address)
		if err != nil {
			t.Fatal(err)
		}
		defer answer.Body.Close()
		text, _ := io.ReadAll(answer.Body)
		return answer, string(text)
	}
	got, same := fetch(r.mia)
	if same != content || !strings.HasPrefix(got.Header.Get("Content-Disposition"), "attachment") ||
		!strings.Contains(got.Header.Get("Content-Security-Policy"), "sandbox") {
		t.Errorf("%d bytes with %v", len(same), got.Header)
	}
	var room shape.RoomDetail
	r.s.Do("GET", r.support, nil, 200, &room)
	r.mia.post(r.support + "/people/" + room.People[2].PersonID + "/remove").shows("You left support")
	if got, _ := fetch(r.mia); got.StatusCode != http.StatusForbidden {
		t.Errorf("status %d after leaving", got.StatusCode)
	}
}

func TestInvitationIntoARoom(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRoomRig(t)
	den := r.mia.post("/rooms/new", "name", "den", "read_visibility", "private").shows("den private").path
	r.ben.get(den).is(404)
	r.mia.post(den+"/people/new", "email", "noor@shop.example").is(422, "No user has")
	r.mia.post(den+"/people/new", "email", "ben okafor").shows("Ben Okafor is in the room")
	r.ben.get(den + "/people/new").is(403)

	link := r.ada.post(den+"/people/new", "email", "noor@shop.example").handedOut()
	late := r.ada.post(den+"/people/new", "email", "late@shop.example").handedOut()
	r.ada.get("/invitations").shows("rooms only, into den", "viewer in")
	noor := stranger(t, r.s)
	if in := noor.answer(noor.openLink(link).shows("Join den", "Ada Moreau invites you"), "name", "Noor", "password", goodPassword); in.path != den {
		t.Errorf("the link leads to %s", in.path)
	}
	noor.post(den+"/say", "body", "hello").shows("Noor joined", "hello")
	r.mia.post(den + "/archive").shows("Room archived")
	stranger(t, r.s).openLink(late).is(410)

	// A key that may make people, but has no right in rooms, opens none.
	var key struct{ Token string }
	r.s.Do("POST", "/api-keys", map[string]any{"name": "hr", "role": "admin", "scopes": []string{"users:write"}}, 201, &key)
	ask, _ := http.NewRequest("POST", r.s.URL()+"/api/v1/invitations",
		strings.NewReader(`{"email":"eve@example.org","room_id":"`+strings.TrimPrefix(r.support, "/rooms/")+`"}`))
	ask.Header.Set("Authorization", "Bearer "+key.Token)
	answer, err := r.s.Client().Do(ask)
	if err != nil {
		t.Fatal(err)
	}
	if answer.Body.Close(); answer.StatusCode != http.StatusForbidden {
		t.Errorf("status %d", answer.StatusCode)
	}
}

func TestInvitationsNameOnlyRoomsThatOneMayRead(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRoomRig(t)
	den := r.mia.post("/rooms/new", "name", "den-of-mia", "read_visibility", "private").path
	id := strings.TrimPrefix(den, "/rooms/")
	var project shape.Project
	r.s.Do("GET", "/projects/default", nil, 200, &project)
	r.s.Do("POST", "/invitations", map[string]any{"email": "noor@shop.example", "role": "viewer", "project_id": project.ID, "room_id": id}, 201, nil)
	r.ada.post("/p/default/members/new", "person", sample.BenEmail, "role", "admin").shows("Ben Okafor")
	if page := r.ben.get("/invitations").shows("noor@shop.example").lacks("den-of-mia"); strings.Contains(page.html, id) {
		t.Error("the room's id is shown")
	}
	var key struct{ Token string }
	r.s.Do("POST", "/api-keys", map[string]any{"name": "hr", "role": "admin", "scopes": []string{"memberships:read"}}, 201, &key)
	signedInWithKey(t, r.s, key.Token).get("/invitations").shows("noor@shop.example").lacks("den-of-mia")
	r.mia.post(den+"/people/new", "email", sample.BenEmail).shows("Ben Okafor is in the room")
	r.ben.get("/invitations").shows("into den-of-mia")
}

func TestRoomSettings(t *testing.T) {
	t.Parallel()
	r := newRoomRig(t)
	bot := r.s.RoomAgent("help-bot").AgentID.String()
	r.ada.post(r.support+"/edit", "name", "support", "write_visibility", "private").shows("Saved")
	r.mia.get(r.support+"/settings").shows("Leave").lacks("Add an agent", "Delete")
	r.mia.post(r.support+"/agents/new", "agent_ids", bot).is(403)
	r.ada.post(r.support+"/agents/new", "agent_ids", bot).shows("help-bot is offline")
	r.ada.post(r.support+"/agents/"+bot, "alias", "@helper").shows("help-bot @helper")

	var room shape.RoomDetail
	r.s.Do("GET", r.support, nil, 200, &room)
	policy := "/room-agents/" + bot + "/policy?room=" + room.ID
	r.mia.get(policy).is(403)
	r.ada.post(policy, "who", "owner").shows("Does not respond to Ada Moreau , Ben Okafor , Mia Lindqvist")
	r.ada.post(policy, "who", "chosen", "people", room.People[2].PersonID).shows("Does not respond to Ada Moreau , Ben Okafor .")
	r.ada.get(policy).first(`(value="` + room.People[2].PersonID + `" checked)`)
	r.ada.post(policy, "who", "rules", "policy", "{").is(422, "Must be JSON")
	r.ada.post(policy, "who", "everybody").shows("Everybody here can address it")

	r.ada.post(r.support+"/role", "name", "first-line", "exclusive", "true").shows("first-line vacant · one agent at a time")
	r.ada.post(r.support+"/role?of=first-line", "name", "triage").shows("triage vacant").lacks("one agent at a time")
	r.ada.post(r.support + "/role/delete?of=triage").shows("Role deleted").lacks("triage")
	r.ada.post(r.support + "/agents/" + bot + "/remove").shows("help-bot was removed")
	r.ada.post(r.support+"/edit", "name", "help desk", "read_visibility", "private").shows("help desk", "Its members and admins")
	r.ada.post(r.support+"/delete", "confirm", "support").is(422)
	r.ada.post(r.support+"/delete", "confirm", "help desk").shows("Room deleted").lacks("help desk")
}

func TestAMessageIsMarkedUntilItIsErased(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newRoomRig(t)
	const mark = "erasing old content"
	id := r.mia.get(r.support).first(`data-id="([^"]+)"`)
	r.mia.post("/messages/"+id+"/edit", "body", "never mind").shows("Message edited.")

	other := testkit.Must(sql.Open("sqlite", "file:"+r.s.DatabasePath()+"?mode=ro&_pragma=busy_timeout(60000)"))
	defer other.Close()
	reading := testkit.Must(other.Begin())
	testkit.NoError(t, reading.QueryRow(`SELECT count(*) FROM room_items`).Scan(new(int)))
	r.mia.post("/messages/"+id+"/delete").shows("Message deleted.", mark)
	testkit.NoError(t, reading.Rollback())
	testkit.Eventually(t, "the mark goes", func() bool { return !strings.Contains(r.ben.get(r.support).html, mark) })
}
