package e2e

import (
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"signalbox/appliance/appliancetest"
)

func savedAsUTF16(text string) string {
	out := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		out = append(out, byte(unit), byte(unit>>8))
	}
	return string(out)
}

func TestBodiesAreReadAlikeOnEverySurface(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	a := s.RoomAgent("writer")
	agent := "/agents/" + a.AgentID.String()
	client := *s.Client()
	client.Jar, _ = cookiejar.New(nil)
	header := http.Header{"Content-Type": {"application/json"}, "Accept": {"application/json, text/event-stream"}}
	post := func(path, body string) string {
		if rest, ok := strings.CutPrefix(path, "/api/v1"); ok {
			_, answer := s.Admin("POST", rest, body)
			return string(answer)
		}
		req, _ := http.NewRequestWithContext(limit(t), "POST", s.URL()+path, strings.NewReader(body))
		req.Header = header.Clone()
		if !strings.HasPrefix(path, "/gateway") {
			req.Header.Set("Authorization", "Bearer "+a.Token.Reveal())
		}
		resp, err := client.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if id := resp.Header.Get("Mcp-Session-Id"); id != "" {
			header.Set("Mcp-Session-Id", id)
		}
		answer, _ := io.ReadAll(resp.Body)
		return string(answer)
	}
	post("/api/v1/people", savedAsUTF16(`{"email":"a@example.com","name":"A","role":"admin","password":"Paßwort geheim 1"}`))
	post("/gateway/auth/login", `{"email":"a@example.com","password":"Paßwort geheim 1"}`)
	post("/mcp", `{"jsonrpc":"2.0","id":1,"method":"initialize","params":{"protocolVersion":"2025-06-18","capabilities":{},`+
		`"clientInfo":{"name":"test","version":"1"}}}`)
	post("/mcp", `{"jsonrpc":"2.0","method":"notifications/initialized"}`)

	const room = `{"name":"NAME","description":"d","agent_names":["writer"]}`
	for _, c := range []struct{ surface, path, body string }{
		{"rest", "/api/v1/rooms", `{"name":"NAME"}`},
		{"gateway", "/gateway/rooms", `{"name":"NAME","agent_ids":["` + a.AgentID.String() + `"]}`},
		{"operation", agent + "/ops/create_room", room},
		{"mcp", "/mcp", `{"jsonrpc":"2.0","id":"ID","method":"tools/call","params":{"name":"create_room","arguments":` + room + `}}`},
	} {
		with := func(name string) string {
			return strings.NewReplacer("NAME", c.surface+name, "ID", url.QueryEscape(name)).Replace(c.body)
		}
		for name, body := range map[string]string{" Grüße": "\uFEFF" + with(" Grüße") + "\r\n", " 🚂": savedAsUTF16(with(" 🚂"))} {
			if answer := post(c.path, body); s.Count(`SELECT count(*) FROM rooms WHERE name = ?`, c.surface+name) != 1 {
				t.Errorf("%s%s is not stored: %q", c.surface, name, answer)
			}
		}
		for name, want := range map[string]string{" Gr\xfc\xdfe": "it has another encoding", ` \ud83d`: "lone surrogate"} {
			if answer := post(c.path, with(name)); !strings.Contains(answer, want) {
				t.Errorf("%s, %q: got %q, want %s", c.surface, name, answer, want)
			}
		}
	}
	if n := s.Count(`SELECT count(*) FROM rooms`); n != 8 {
		t.Errorf("%d rooms are stored, want 8", n)
	}

	header.Set("Content-Type", "multipart/form-data; boundary=b")
	media := agent + "/rooms/" + s.Room("plaza", a).String() + "/media"
	for part, want := range map[string]string{`name="caption"`: "caption", "name=\"files\"; filename=\"gr\xfcn.txt\"": "filename"} {
		answer := post(media, "--b\r\nContent-Disposition: form-data; "+part+"\r\n\r\ngr\xfcn\r\n--b--\r\n")
		if !strings.Contains(answer, want+": must be valid UTF-8 text") {
			t.Errorf("%s: %s", want, answer)
		}
	}
}

func TestTimesAndZonesOfTheAPI(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithFakeClock(time.Date(2027, 6, 1, 7, 0, 0, 0, time.UTC)))
	var project struct{ Timezone string }
	s.Do("POST", "/projects", `{"slug":"shop","name":"Shop","timezone":"america/new_york"}`, http.StatusCreated, &project)
	if project.Timezone != "America/New_York" {
		t.Errorf("the zone is %q", project.Timezone)
	}
	s.Do("POST", "/projects", `{"slug":"mars","name":"Mars","timezone":"Mars/Olympus"}`, http.StatusUnprocessableEntity, nil)
	for _, zone := range []string{"Mars/Olympus", "", "../UTC", strings.Repeat("a", 65)} {
		s.Do("PATCH", "/projects/shop", map[string]string{"timezone": zone}, http.StatusUnprocessableEntity, nil)
	}
	s.Stop()
	s.Write(`UPDATE projects SET timezone = 'CEST' WHERE slug = 'shop'`) // as older versions took it
	s.Restart()
	s.Do("PATCH", "/projects/shop", `{"name":"Store"}`, http.StatusOK, nil)

	for since, found := range map[string]bool{"2027-06-01T08:00%2B02:00": true, "2027-06-01%2008:00:00+02": true, "2027-06-01": true,
		"2027-06-01%2008:00": false, "20270601T0800Z": false} {
		status, answer := s.Admin("GET", "/projects/shop/audit?since="+since, nil)
		if status != http.StatusOK || strings.Contains(string(answer), "project.created") != found {
			t.Errorf("since=%s: %d %.200s", since, status, answer)
		}
	}
	s.Do("GET", "/projects/shop/tasks?name=gr%FCn", nil, http.StatusUnprocessableEntity, nil)
}

func TestADaemonTokenSavedOnWindowsIsAccepted(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	m := s.NewMachine("nas")
	token, err := os.ReadFile(m.Config.TokenFile)
	if err != nil {
		t.Fatal(err)
	}
	m.Config.TokenFile = t.TempDir() + "/token"
	if err := os.WriteFile(m.Config.TokenFile, []byte(savedAsUTF16(string(token))), 0o600); err != nil {
		t.Fatal(err)
	}
	m.Start()
}
