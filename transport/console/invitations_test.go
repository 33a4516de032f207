package console_test

import (
	"bytes"
	"encoding/json"
	"io"
	"mime/quotedprintable"
	"net"
	"net/http"
	"net/textproto"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

func TestInvitations(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	s := stoppedClock(t)
	var project shape.Project
	s.Do("GET", "/projects/default", nil, 200, &project)
	invite := func(by *visitor, email, role, where string) seen {
		return by.post("/invitations/new", "email", email, "role", role, "project_id", where)
	}
	admin := signedIn(t, s, "admin")
	admin.get("/invitations").shows("No open invitations")
	signedIn(t, s, "operator").get("/invitations/new").is(403)
	invite(admin, "nobody", "admin", project.ID).is(422, "address like")
	invite(admin, "<ben@example.org>", "admin", project.ID).is(422, "plain address")
	replaced := invite(admin, "ben@example.org", "viewer", project.ID).handedOut()
	link := invite(admin, "ben@example.org", "admin", project.ID).shows("server.public_url").handedOut()

	ben := stranger(t, s)
	ben.openLink(replaced).is(410, linkGone)
	form := ben.openLink("(" + link + ").").shows("admin role in default")
	ben.answer(form, "name", "Ben", "password", "short").is(422)
	stranger(t, s).answer(form, "name", "Ben", "password", goodPassword).shows() // a double click loses the first answer
	ben.answer(form, "name", "Ben", "password", goodPassword).shows()
	ben.get("/account").shows("admin in "+project.Name, "public rooms").lacks("all projects")
	ben.openLink(link).is(410, linkGone)
	ben.answer(ben.openLink(invite(admin, "ben@example.org", "viewer", project.ID).handedOut()), "password", goodPassword).shows()
	ben.get("/account").shows("admin in")

	// The admin of one project gives nothing beyond it, and gets nobody's account.
	ben.password = goodPassword
	ben.get("/invitations/new").shows().lacks("All projects")
	invite(ben, "eve@example.org", "viewer", "all").is(403)
	newAccount(s, "ada@example.org")
	s.Do("POST", "/people", map[string]any{"name": "No password", "email": "cy@example.org"}, 201, nil)
	v := stranger(t, s)
	v.answer(v.openLink(invite(ben, "cy@example.org", "viewer", project.ID).handedOut()), "password", goodPassword).is(403, "password link")
	form = v.openLink(invite(ben, "ada@example.org", "operator", project.ID).handedOut()).shows("already have an account")
	v.answer(form, "password", "chosen by Ben").is(422)
	v.answer(form, "password", goodPassword).shows()
	v.get("/account").shows("ada@example.org", "operator in")

	const markup = `"<script>alert(1)</script>"` // valid in an address, between quotes
	link = invite(admin, markup+"@example.org", "auditor", "all").handedOut()
	revoke := admin.get("/invitations").shows(markup, "auditor in all projects", "Ben").capture(`/console(/invitations/[\w-]+/revoke)`)
	ben.get("/invitations").shows("cy@example.org").lacks(markup)
	ben.post(revoke).is(404)
	admin.post(revoke).shows("Invitation revoked").lacks(markup)
	v.openLink(link).is(410)

	link = invite(ben, "eve@example.org", "admin", project.ID).handedOut()
	s.Do("POST", "/people/"+s.Text("SELECT hex(id) FROM people WHERE name = 'Ben'")+"/disable", nil, 200, nil)
	v.openLink(link).is(410)
	link = invite(admin, "eve@example.org", "none", project.ID).handedOut()
	v.openLink(link).shows("access to rooms")
	s.Clock.Advance(7 * 24 * time.Hour)
	v.openLink(link).is(410)
	wantAudited(t, s, "invitation.created", "invitation.accepted", "invitation.revoked")
}

// Commands take a name, an email or an id for a person. A newcomer must not get what was meant for somebody else.
func TestNewcomerCannotPassForAnother(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	var ben shape.Person
	s.Do("POST", "/people", map[string]any{"name": "Bén", "email": "ben@example.org"}, 201, &ben)
	eve := stranger(t, s)
	form := eve.openLink(oneTimeLink(s, "/invitations", map[string]any{"email": "eve@example.org"}))
	for _, name := range []string{"Bén", " BÉN ", "ben@example.org", "hired-next-week@example.org", ben.ID, ben.ID[:8], "local", "operator"} {
		eve.answer(form, "name", name, "password", goodPassword).is(422, "another name")
	}
	eve.answer(form, "name", "Eve@example.org", "password", goodPassword).shows()
}

func TestOnlyAnAdminOfRoomsGetsIntoTheOperator(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	id := newAccount(s, "ada@example.org")
	s.Do("POST", "/memberships", map[string]any{"person": id, "role": "admin"}, 200, nil)
	s.Do("GET", "/people", nil, 200, nil)
	operator := "/people/" + s.Text("SELECT hex(id) FROM people WHERE kind = 'operator'")
	ada := signedInAs(t, s, "ada@example.org", goodPassword)
	ada.post(operator+"/reset").is(403, "admin of rooms")
	ada.get(operator).shows().lacks("Reset password")
	s.Do("PUT", "/people/"+id+"/role", map[string]any{"role": "admin"}, 200, nil)
	ada.post(operator + "/reset").shows("Reset link ready")
}

func TestResetLinkGivesNoMoreThanItsMakerHas(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t)
	reset := "/people/" + newAccount(s, "ada@example.org") + "/reset"
	var key struct{ Token string }
	s.Do("POST", "/api-keys", map[string]any{"name": "help desk", "role": "admin", "scopes": []string{"users:write"}}, 201, &key)
	desk, ada, v := signedInWithKey(t, s, key.Token), stranger(t, s), stranger(t, s)
	early := v.openLink(desk.post(reset).shows().handedOut()).shows("Choose a new password")
	ada.answer(ada.openLink(oneTimeLink(s, "/invitations", map[string]any{"email": "ada@example.org", "role": "admin"})), "password", goodPassword)
	v.answer(early, "password", "a new password").is(410, linkGone)
	desk.post(reset).is(403, "rights")

	link := signedIn(t, s, "admin").post(reset).handedOut()
	ada.wantSignedIn(true)
	v.answer(v.openLink(link), "password", "a new password").shows()
	v.wantSignedIn(true)
	ada.wantSignedIn(false)
	v.openLink(link).is(410)
	signedInAs(t, s, "ada@example.org", "a new password")
}

// mailDrop is a mail server that hands over each mail, after the lines that name its recipients.
func mailDrop(t *testing.T) (port int, mails chan string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	mails = make(chan string, 16)
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			c, to := textproto.NewConn(conn), ""
			_ = c.PrintfLine("220 ready")
			for line, err := c.ReadLine(); err == nil && line != "QUIT"; line, err = c.ReadLine() {
				if strings.HasPrefix(line, "RCPT") {
					to += line
				}
				if line == "DATA" {
					_ = c.PrintfLine("354 go on")
					_, _ = c.ReadMIMEHeader()
					text, _ := io.ReadAll(quotedprintable.NewReader(c.DotReader()))
					mails <- to + "\n" + string(text)
				}
				_ = c.PrintfLine("250 ok")
			}
			c.Close()
		}
	}()
	return l.Addr().(*net.TCPAddr).Port, mails
}

func TestResetByMail(t *testing.T) {
	t.Parallel()
	s := stoppedClock(t, appliancetest.WithConfig(func(c *config.Config) { c.Server.PublicURL = "https://box.invalid" }))
	newAccount(s, "ada@example.org")
	newAccount(s, "ben@example.org")
	port, mails := mailDrop(t)
	settings := map[string]any{"host": "127.0.0.1", "port": port, "security": "none", "from": "box@example.org", "to": []string{"ops@example.org"}}
	s.Do("POST", "/projects/default/notifications/channels", map[string]any{"name": "ops", "kind": "email", "settings": settings}, 201, nil)

	v := stranger(t, s)
	unknown := v.post("/in/forgot", "email", "nobody@example.org").shows("Check your email").text()
	for _, name := range []string{"ada", "ada", "ada", "ada", "ben"} {
		if got := v.post("/in/forgot", "email", name+"@example.org").shows().text(); got != unknown {
			t.Errorf("the answer tells who has an account: %s", got)
		}
	}
	var codes []string
	for _, name := range []string{"ada", "ada", "ada", "ben"} {
		s.Eventually("a mail", func() bool { return len(mails) > 0 })
		mail := <-mails
		found := regexp.MustCompile(`(?s)^RCPT TO:<` + name + `@example.org>\n.*\nhttps://box.invalid/console/in#(\w+)`).FindStringSubmatch(mail)
		if found == nil {
			t.Fatalf("want a link for %s alone: %s", name, mail)
		}
		codes = append(codes, found[1])
	}
	// Read by another process: closing the file here would drop SQLite's locks.
	for _, suffix := range []string{"", "-wal"} {
		if stored, err := exec.Command("cat", s.DatabasePath()+suffix).Output(); err != nil || strings.Contains(string(stored), codes[0]) {
			t.Errorf("the link is stored in clear, or: %v", err)
		}
	}
	v.answer(v.openLink(codes[0]), "password", "a new password").shows()
	v.get("/account").shows("ada@example.org")
	v.openLink(codes[1]).is(410)

	// Whoever names the mail server reads the links.
	var key struct{ Token string }
	s.Do("POST", "/api-keys", map[string]any{"name": "less", "role": "admin", "scopes": []string{"notifications:write"}}, 201, &key)
	body, _ := json.Marshal(map[string]any{"settings": settings})
	r, _ := http.NewRequest("PATCH", s.URL()+"/api/v1/projects/default/notifications/channels/"+s.Text("SELECT hex(id) FROM notification_channels"), bytes.NewReader(body))
	r.Header.Set("Authorization", "Bearer "+key.Token)
	answer, err := s.Client().Do(r)
	if err != nil || answer.StatusCode != 200 {
		t.Fatalf("%v, %v", answer, err)
	}
	answer.Body.Close()
	v.get("/in/forgot").shows("Ask an admin").lacks("Email me")
}
