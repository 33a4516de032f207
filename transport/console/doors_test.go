package console_test

import (
	"encoding/json"
	"html"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
)

// copied is the first text to copy that contains a piece.
func (p seen) copied(piece string) string {
	p.t.Helper()
	for _, m := range regexp.MustCompile(`(?s)<pre[^>]*>(.*?)</pre>`).FindAllStringSubmatch(p.html, -1) {
		if text := html.UnescapeString(m[1]); strings.Contains(text, piece) {
			return text
		}
	}
	p.t.Fatalf("%s has nothing to copy with %q: %.2000s", p.path, piece, p.text())
	return ""
}

func TestDoorsStayOpen(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	admin, operator := signedIn(t, s, "admin"), signedIn(t, s, "operator")
	all := []string{"Connect a worker", "Connect an AI agent", "Back up a directory…", "Connect a NAS"}
	admin.get("/").shows(all...)
	s.Room("plaza")
	admin.get("/").shows("Connect more").lacks(all...)
	admin.get("/connect").shows(all...)
	operator.get("/").lacks("Connect more")
	operator.get("/connect").shows("Go to daemons").lacks(all...)
	operator.get("/room-agents/new").is(http.StatusForbidden)
	operator.post("/connect/daemon", "name", "nas", "address", s.URL()).is(http.StatusForbidden)
}

func TestDoorsOfferTheAddressThatTheBrowserUsed(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) {
		c.Server.TLSMode, c.Server.TLSNames = config.TLSInternal, []string{"nas.lan"}
	}))
	admin := signedIn(t, s, "admin")
	for host, want := range map[string]string{"nas.lan:7700": "https://nas.lan:7700", "uncertified.lan": s.URL(), "localhost:9": s.URL()} {
		r, _ := http.NewRequestWithContext(t.Context(), "GET", s.URL()+"/console/connect/daemon", nil)
		for _, c := range admin.client.Jar.Cookies(r.URL) {
			r.AddCookie(c)
		}
		r.Host = host // only said: the connection goes to the server's own address
		answer, err := s.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		var page strings.Builder
		if err := answer.Write(&page); err != nil || !strings.Contains(page.String(), `value="`+want+`"`) {
			t.Errorf("as %s the form does not offer %s: status %d, %v", host, want, answer.StatusCode, err)
		}
	}
	worker := admin.post("/p/default/agents/new", "name", "web", "address", "https://nas.lan:7700").lacks("loopback")
	admin.post("/connect/daemon", "name", "nas", "address", "https://nas.lan:7700").lacks("work only on").
		copied("https://nas.lan:7700/daemon/v2/join#name=nas,ca=" + s.Appliance().Authority().SHA256)
	agent := admin.post("/room-agents/new", "name", "ada", "room", "plaza", "address", "https://nas.lan:7700")
	for _, lines := range []string{worker.copied("rq worker"), worker.copied("-A mysite"), worker.copied("docker compose run"),
		agent.copied("NODE_EXTRA_CA_CERTS"), agent.copied("https://nas.lan:7700/mcp?tools=conversation' --cacert")} {
		if !strings.Contains(lines, s.Appliance().Authority().PEM) {
			t.Errorf("the authority is not in\n%s", lines)
		}
	}
	// The shell's function stands for an image with the public authorities, and for one that does not start.
	for image, want := range map[string]string{"echo public": "public\n" + s.Appliance().Authority().PEM, "return 1": ""} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", "docker() { "+image+"; }\n"+worker.copied("docker compose run"))
		cmd.Dir = t.TempDir()
		err := cmd.Run()
		if bundle, _ := os.ReadFile(filepath.Join(cmd.Dir, "signalbox-bundle.pem")); string(bundle) != want || (err != nil) != (want == "") {
			t.Errorf("%s: %v, and the bundle is %q", image, err, bundle)
		}
	}
}

func TestDoorOfRooms(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	admin := signedIn(t, s, "admin")
	admin.post("/room-agents/new", "name", "ada", "room", "plaza", "address", "https://x/$(id)").is(http.StatusUnprocessableEntity, "Must look like")
	admin.post("/room-agents/new", "name", "ada", "room", strings.Repeat("x", 5000), "address", s.URL()).is(http.StatusUnprocessableEntity)
	// The box was not ticked, whatever the link said.
	made := admin.post("/room-agents/new?open=true", "name", "ada", "room", "plaza", "address", s.URL()).
		shows("Waiting for ada to connect", "work only on the machine that runs Signalbox")
	admin.post("/room-agents/new", "name", "ada", "room", "other", "address", s.URL()).is(http.StatusConflict)
	admin.post("/room-agents/new", "name", "bob", "room", "Plaza", "open", "true", "address", "http://vm.example").shows("unencrypted")
	var rooms []struct{ ID string }
	var agents []struct{ ID, Addressable string }
	s.Do("GET", "/rooms", nil, http.StatusOK, &rooms)
	s.Do("GET", "/room-agents?room="+rooms[0].ID, nil, http.StatusOK, &agents)
	if len(rooms) != 1 || len(agents) != 2 || agents[0].Addressable != "owner" || agents[1].Addressable != "everybody" {
		t.Fatalf("rooms %v, agents %v", rooms, agents)
	}

	var settings struct {
		MCPServers map[string]struct {
			URL     string
			Headers map[string]string
		}
	}
	if err := json.Unmarshal([]byte(made.copied("mcpServers")), &settings); err != nil {
		t.Fatal(err)
	}
	host, setup := settings.MCPServers["rooms"], "/room-agents/"+agents[0].ID+"/setup"
	connect := func(authorization string) (*mcp.ClientSession, error) {
		return mcp.NewClient(&mcp.Implementation{Name: "editor", Version: "1"}, nil).Connect(t.Context(),
			&mcp.StreamableClientTransport{Endpoint: host.URL, HTTPClient: &http.Client{Transport: authorized{s.Client(), authorization}}}, nil)
	}
	key := host.Headers["Authorization"]
	admin.get(setup).shows("No failed connection attempts").lacks(strings.TrimPrefix(key, "Bearer "))
	if _, err := connect(key + "x"); err == nil {
		t.Error("a wrong key connects")
	}
	s.Eventually("the refusal is told", func() bool { return strings.Contains(admin.get(setup).text(), "its key is missing, wrong") })
	session, err := connect(key)
	if err != nil {
		t.Fatal(err)
	}
	defer session.Close()
	call := func(tool, argument string, value any) {
		t.Helper()
		if answer, err := session.CallTool(t.Context(), &mcp.CallToolParams{Name: tool, Arguments: map[string]any{argument: value}}); err != nil || answer.IsError {
			t.Fatalf("%s: %+v, %v", tool, answer, err)
		}
	}
	admin.get(setup).shows("ada is connected from editor", "Connect to the room "+rooms[0].ID).lacks("refused", "Open the room")
	call("connect_to_room", "room_id", rooms[0].ID)
	admin.get(setup).shows("It is not listening in plaza")
	call("wait_for_messages", "timeout_seconds", 0)
	admin.get(setup).shows("It is listening in plaza", "Open the room")
	call("post_message", "body", hostile)
	admin.get(setup).shows("It has posted in plaza", hostile)
}

// authorized sends the header of a host's settings.
type authorized struct {
	client *http.Client
	header string
}

func (a authorized) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.Header.Set("Authorization", a.header)
	return a.client.Do(r)
}

func TestDoorOfTheArchive(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	admin := signedIn(t, s, "admin")
	form := func(pairs ...string) seen { // of two values the first counts
		return admin.post("/connect/daemon", append(pairs, "name", "nas", "address", s.URL())...)
	}
	for _, c := range [][3]string{{"name", "a b", "Must be up to 63"}, {"address", "https://x/$(id)", "Must look like"},
		{"address", "http://vm.example", "unencrypted"}} {
		form(c[0], c[1]).is(http.StatusUnprocessableEntity, c[2])
	}
	m := s.NewMachine("nas")
	file, err := os.ReadFile(m.Config.TokenFile)
	if err != nil {
		t.Fatal(err)
	}
	token := strings.TrimSpace(string(file))
	form().shows("Waiting for nas to connect", "token that all daemons share", "work only on").lacks(token).
		copied("signalbox daemon join '" + s.URL() + "/daemon/v2/join#name=nas,code=")

	const progress = "/connect/daemon/progress?name=nas"
	admin.get(progress).shows("No failed connection attempts").lacks(token)
	right := m.Config.TokenFile
	m.Config.TokenFile = filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(m.Config.TokenFile, []byte(strings.Repeat("x", 43)), 0o600); err != nil {
		t.Fatal(err)
	}
	m.Put(appliancetest.ContentRoot, "holiday/notes.txt", []byte("two weeks at the sea"))
	m.Launch()
	s.Eventually("the refusal is told", func() bool {
		return strings.Contains(admin.get(progress).text(), "its token is not one that the server accepts")
	})
	m.Stop()
	m.Config.TokenFile = right
	m.Start()
	s.Eventually("the content is listed", func() bool { return strings.Contains(admin.post(progress).text(), "Its content is listed: holiday") })
	signedIn(t, s, "viewer").get(progress).shows("nas is online", "a second machine").lacks("refused", "Connect another")
	admin.get("/connect/daemon/progress").shows("No failed connection attempts")
	form().is(http.StatusConflict, "already named nas")
}
