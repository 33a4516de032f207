package e2e

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/archiveconn"
	"signalbox/transport/sim/roomclient"
)

const registerHelper = `POST /agents {"name":"helper","overwrite":true,"integration_profile":{"connection_model":"always_on"}}`

func TestRevokingAKeyEndsTheKeysItMade(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen()))
	// top made a, a made b, b made c; ra and rb are registration keys that a and b made.
	for _, c := range []struct {
		steps []string // who revokes, and what
		alive string
	}{
		{[]string{"local $a"}, "top other"},
		{[]string{"a $a"}, "top other"},
		{[]string{"b $a"}, "top other b c rb"},
		{[]string{"c $a"}, "top other c"},
		{[]string{"b $a", "local $top"}, "other"},
		{[]string{"local $a?hand_over=true", "local $a", "local $top"}, "other b c ra rb"},
		{[]string{"other $a?hand_over=true", "local $other"}, "top"},
		{[]string{"a $a?hand_over=true"}, "top other b c ra rb"},
		{[]string{"a $a?hand_over=true", "local $top"}, "other"},
		{[]string{"c $a?hand_over=true", "local $top"}, "other"},
	} {
		keys := [][2]string{{"top", "local"}, {"other", "local"}, {"a", "top"}, {"b", "a"}, {"c", "b"}}
		for _, k := range keys {
			r.apiKey(k[0], k[1], `"role":"admin"`)
		}
		r.create("ra", "a", "POST /api/v1/registration-keys")
		r.create("rb", "b", "POST /api/v1/registration-keys")
		r.want(422, "local", "DELETE /api/v1/api-keys/$a?hand_over=perhaps")
		stream := r.stream("c", "GET /api/v1/projects/default/events/stream")
		for _, step := range c.steps {
			caller, what, _ := strings.Cut(step, " ")
			r.want(204, caller, "DELETE /api/v1/api-keys/"+what)
		}
		var alive []string
		for _, name := range strings.Fields("top other a b c ra rb") {
			line := "GET /api/v1/whoami"
			if name[0] == 'r' {
				line = registerHelper
			}
			if status, _ := r.try(name, line); status == 200 {
				alive = append(alive, name)
			} else if r.Count("SELECT count(*) FROM audit_log WHERE action LIKE '%.revoked' AND target_id = ?", r.ids[name]) != 1 {
				t.Errorf("%v: %s ended without its audit row", c.steps, name)
			} else if name == "c" {
				stream.endsWith("")
			}
		}
		if got := strings.Join(alive, " "); got != c.alive {
			t.Errorf("%v leaves %s, want %s", c.steps, got, c.alive)
		}
	}
}

func TestDisablingAPersonEndsItsAgentsUnlessHandedOver(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen()))
	r.person("ann", "admin")
	r.person("bob", "user")
	r.create("key", "ann", `POST /gateway/api-keys {"label":""}`)
	r.create("plaza", "local", `POST /api/v1/rooms {"name":"plaza","agent_ids":["$ann_bot"]}`)
	r.create("shut", "local", `POST /api/v1/rooms {"name":"shut","read_visibility":"private","write_visibility":"private"}`)
	const peek = `POST /agents/$ann_bot/ops/get_room_detail {"room_id":"$shut"}`
	stream := r.connect("ann_bot", "plaza")
	r.want(200, "local", "POST /api/v1/people/$ann/disable")
	stream.endsWith("owner of this agent is disabled")
	r.want(401, "ann_bot", peek)
	r.want(403, "key", registerHelper)
	r.want(404, "local", "GET /api/v1/connections/ann_bot")
	if shown := r.want(200, "local", "GET /api/v1/room-agents/$ann_bot"); !strings.Contains(shown, "--hand-over-to") {
		t.Errorf("the operator is not told why it is deaf: %s", shown)
	} else if !strings.Contains(shown, "refused because its owner is disabled") || strings.Contains(shown, "roomagents rotate") {
		t.Errorf("the refusal has the wrong cause: %s", shown)
	}
	for _, heir := range []string{"$ann", "$bob", "$absent", "nobody", ""} {
		r.want(422, "local", "POST /api/v1/people/$bob/disable?hand_over_to="+heir)
	}
	r.want(200, "bob", "GET /gateway/auth/me")

	r.want(200, "local", "POST /api/v1/people/$ann/enable")
	stream = r.connect("ann_bot", "plaza")
	r.want(200, "ann_bot", peek)
	r.want(200, "local", "POST /api/v1/people/$ann/disable?hand_over_to=$bob")
	speak(t, r.Server, r.ids["plaza"], "still here")
	stream.until("still here")
	r.want(400, "ann_bot", peek) // Bob is no admin
	r.create("helper", "key", registerHelper)
	r.want(200, "local", "POST /api/v1/people/$bob/disable")
	r.Restart()
	r.want(401, "ann_bot", "GET /version")
	r.want(401, "helper", "GET /version")
}

// The released version let the agents of a disabled person go on, and the keys of a revoked key.
func TestUpgradeEndsNoKey(t *testing.T) {
	t.Parallel()
	c, _ := releasedConfig(t)
	const child = "z4k_made-by-a-key-that-was-revoked-long-ago"
	const id = "unhex('" + absentID + "', '-')" // of the person, the revoked key and the registration key alike
	unpackReleased(t, releasedServer, c.DataDir,
		`INSERT INTO people VALUES (99, `+id+`, 'person', 'Gone', 'gone@example.org', NULL, 'user', 1, 1, 1, 1)`,
		`UPDATE room_agents SET owner_no = 99, key_hash = '`+secret.RoomKeyHash("bot")+`' WHERE room_agent_no = 1`,
		`INSERT INTO api_keys VALUES (98, `+id+`, 'old', '', hex(zeroblob(32)), 'admin', '[]', NULL, 'local', 1, NULL, NULL, 1),
			(99, randomblob(16), 'child', '', '`+secret.APIKeyHash([]byte(releasedSecret), child)+`', 'admin', '[]', NULL, '`+absentID+`', 1, NULL, NULL, NULL)`,
		`INSERT INTO registration_keys VALUES (99, `+id+`, 'registration', '', '`+secret.RoomKeyHash("registrant")+`', 1, 1, NULL)`,
		`UPDATE audit_log SET action = 'registration_key.created', user_id = '`+absentID+`', target_id = '`+absentID+`' WHERE audit_no = 1`)
	r := newAccessRig(t, serveReleased(t, c))
	all := func(status int) {
		for key, line := range map[string]string{"bot": "GET /version", child: "GET /api/v1/whoami", "registrant": registerHelper} {
			r.headers[key] = keyHeader(key)
			r.want(status, key, line)
		}
	}
	all(200)
	r.want(200, "local", "POST /api/v1/people/"+absentID+"/disable")
	r.want(204, "local", "DELETE /api/v1/api-keys/"+absentID)
	all(401)
}

func TestReloadEndsWhatItShutsOut(t *testing.T) {
	t.Parallel()
	r := newRightsRig(t)
	streams, chats := []*liveBody{r.agentStream(), r.mcpStream()}, r.chatStream()
	socket, _ := join(t, "websocket", enlist(r.Server, "other"), opening(covering))
	worker := dial(t, r.Mint("socket").Config)
	parked := park(t, r.Server, openLP(t, r.Mint("poll").Config), 30*time.Second, 1)
	daemon, _, err := (&websocket.Dialer{Subprotocols: []string{archiveconn.Subprotocol}}).
		Dial("ws"+strings.TrimPrefix(r.URL(), "http")+archiveconn.Path, nil)
	must(t, err)
	defer daemon.Close()
	c := *r.Config
	reload := func() {
		_, err := r.Appliance().Reload(&c)
		must(t, err)
	}

	c.Server.AgentIPAllowlist, c.Server.DashboardIPAllowlist = networks("127.0.0.0/8"), networks("192.0.2.0/24")
	reload()
	chats.endsWith("")
	settle(t, worker)

	c.Server.AgentIPAllowlist = networks("192.0.2.0/24")
	reload()
	speak(t, r.Server, r.room, "@bot "+tooLate)
	for _, b := range streams {
		b.endsWith("")
	}
	wantStatus(t, ended(t, parked).err, 403)
	if got := [3]int{closed(t, worker), over(t, socket).Code, socketEnd(t, daemon)}; got != [3]int{4403, 4403, 1008} {
		t.Errorf("worker, room agent and daemon were closed with %v", got)
	}
	for surface, path := range map[string]string{"agent": "/mcp", "dashboard": "/gateway/rooms"} {
		request(t, r.Server, "GET", path, "")
		request(t, r.Server, "GET", path, "")
		if n := r.Count("SELECT count(*) FROM audit_log WHERE action = 'auth.ip_denied' AND target_id = ?", surface); n != 1 {
			t.Errorf("%d audit rows of refusals at %s", n, path)
		}
	}
	if n := r.Count("SELECT count(*) FROM audit_log WHERE action = 'config.reloaded'"); n != 2 {
		t.Errorf("%d audit rows of reloads", n)
	}
}

func TestAgentsStreamsEndWithTheirOwner(t *testing.T) {
	t.Parallel()
	for kind, commit := range commitKinds {
		t.Run(kind, func(t *testing.T) {
			r := newRightsRig(t)
			r.Do("POST", "/people", map[string]any{"name": "ann", "email": "ann@example.org"}, http.StatusCreated, &r.person)
			other := enlist(r.Server, "other")
			r.Stop()
			r.Write("UPDATE room_agents SET owner_no = (SELECT max(person_no) FROM people)")
			r.Restart()
			socket, _ := join(t, "websocket", back(r.Server, other), opening(covering))
			streams := []*liveBody{r.agentStream(), r.mcpStream()}
			commit(r, "disable person", byOperator("POST", "/people/{person}/disable", nil))
			for _, b := range streams {
				b.endsWith("")
			}
			next(t, socket, roomclient.FrameEvicted, nil)
		})
	}
}

// begin sends the head of a request and waits until the server asks for the body, or answers. The small buffer keeps a
// download from arriving before it is read.
func (r *accessRig) begin(caller, line, body string) (first *http.Response, finish func() *http.Response) {
	r.t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(r.URL(), "http://"))
	must(r.t, err)
	r.t.Cleanup(func() { _ = conn.Close() })
	must(r.t, conn.SetDeadline(time.Now().Add(appliancetest.Wait)))
	must(r.t, conn.(*net.TCPConn).SetReadBuffer(256<<10))
	var head strings.Builder
	must(r.t, r.headers[caller].Write(&head))
	answers := bufio.NewReader(conn)
	exchange := func(text string) *http.Response {
		_, err := io.WriteString(conn, text)
		must(r.t, err)
		resp, err := http.ReadResponse(answers, nil)
		must(r.t, err)
		return resp
	}
	first = exchange(fmt.Sprintf("%s HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue\r\nContent-Length: %d\r\n"+
		"Content-Type: multipart/form-data; boundary=b\r\n%s\r\n", r.fill(line), len(body), &head))
	if first.StatusCode > 200 {
		r.t.Fatalf("%s as %s: %s", line, caller, first.Status)
	}
	return first, func() *http.Response { return exchange(body) }
}

func TestWhatHasBegunEndsWithItsRight(t *testing.T) {
	t.Parallel()
	r := newAccessRig(t, appliancetest.Start(t, frozen()))
	r.person("ann", "admin")
	r.apiKey("key", "local", `"role":"admin"`)
	r.create("registrant", "key", "POST /api/v1/registration-keys")
	r.create("guest", "local", `POST /api/v1/room-agents {"name":"guest"}`)
	r.create("plaza", "ann", `POST /gateway/rooms {"name":"plaza","agent_names":["ann_bot","guest"]}`)
	file := func(size int) string {
		return "--b\r\nContent-Disposition: form-data; name=file; filename=f\r\n\r\n" + strings.Repeat("x", size) + "\r\n--b--\r\n"
	}
	_, upload := r.begin("ann", "POST /gateway/rooms/$plaza/media", file(16<<20)) // more than the kernel buffers
	upload()
	r.ids["file"] = r.Text("SELECT lower(hex(id)) FROM room_media")

	chats := r.stream("ann", "GET /gateway/chats/events")
	_, finish := r.begin("ann", "POST /gateway/users", `{"name":"x","email":"x@example.org","password":"long enough"}`)
	r.want(200, "local", `PUT /api/v1/people/$ann/role {"role":"user"}`)
	chats.endsWith("")
	if got := finish(); got.StatusCode != 403 {
		t.Errorf("an admin's request after the demotion: %s", got.Status)
	}

	downloads, writes := map[string]*http.Response{}, map[string]func() *http.Response{}
	for caller, door := range map[string]string{"ann": "/gateway", "ann_bot": "/agents/$ann_bot", "guest": "/agents/$guest"} {
		downloads[caller], _ = r.begin(caller, "GET "+door+"/rooms/$plaza/media?mxc=$file", "")
		_, writes["upload of "+caller] = r.begin(caller, "POST "+door+"/rooms/$plaza/media", file(1))
	}
	_, writes["key"] = r.begin("key", "POST /api/v1/rooms", `{"name":"x"}`)
	_, writes["ann"] = r.begin("ann", "PATCH /gateway/rooms/$plaza", `{"name":"x"}`)
	_, writes["ann_bot"] = r.begin("ann_bot", "POST /agents/$ann_bot/ops/create_room_group", `{"name":"x"}`)
	_, writes["registrant"] = r.begin("registrant", "POST /agents", strings.TrimPrefix(registerHelper, "POST /agents "))
	r.want(200, "local", "POST /api/v1/people/$ann/disable")
	r.want(204, "local", "DELETE /api/v1/rooms/$plaza/agents/$guest")
	r.want(204, "local", "DELETE /api/v1/api-keys/$key")
	before := r.State()
	for caller, resp := range downloads {
		if n, err := io.Copy(io.Discard, resp.Body); err != io.ErrUnexpectedEOF {
			t.Errorf("the download of %s ended with %v after %d bytes", caller, err, n)
		}
	}
	for name, finish := range writes {
		if got := finish(); got.StatusCode != 401 && got.StatusCode != 403 {
			t.Errorf("%s: %s", name, got.Status)
		}
	}
	r.Unchanged(before)
}
