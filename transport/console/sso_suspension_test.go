package console_test

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/roomclient"
)

func (r *ssoRig) wantSuspension(name, want string) {
	r.t.Helper()
	p := r.user(name)
	if p.Suspension != want || (p.DisabledAt != nil) != (want != "") {
		r.t.Fatalf("%s has the suspension %q since %v, want %q", name, p.Suspension, p.DisabledAt, want)
	}
}

func (r *ssoRig) withBearer(key string) *visitor {
	v := r.stranger()
	v.header.Set("Authorization", "Bearer "+key)
	return v
}

func TestSSOSuspendsWhoHasLeft(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	r := newSSORig(t, forStaff)
	staff := memberOfGroups("ada", "staff", "ops")
	r.signIn(staff)
	r.Do("PUT", r.userPath("ada")+"/password", claims{"password": goodPassword}, 204, nil)
	ada := signedInAs(t, r.Server, "ada@example.org", goodPassword)
	key := r.withBearer(ada.post("/keys/new", "name", "k", "role", "admin").shows().capture(`(` + secret.APIKeyPrefix + `[\w-]{40,})`))
	var made struct {
		ID              uuid.UUID
		AgentKey        string `json:"api_key"`
		RegistrationKey string `json:"key"`
	}
	for _, route := range []string{"/api-keys", "/agents/register-other"} {
		body := claims{"label": "k", "name": "bot", "description": "d", "current_password": goodPassword}
		testkit.NoError(t, json.NewDecoder(ada.atGateway("POST", route, body, 200).Body).Decode(&made))
	}
	wantKeys := func(status int) {
		t.Helper()
		key.sendJSON("GET", "/api/v1/projects/default/tasks", nil, status)
		r.withBearer(made.AgentKey).sendJSON("GET", "/agents/"+made.ID.String()+"/ops", nil, status)
	}

	// The only rule is that of the admin who leaves.
	var notified atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body)
		notified.CompareAndSwap(false, strings.Contains(string(body), "is suspended"))
	}))
	t.Cleanup(receiver.Close)
	const notifications = "/api/v1/projects/default/notifications"
	response := key.sendJSON("POST", notifications+"/channels", claims{"name": "ops", "kind": "webhook", "settings": claims{"url": receiver.URL}}, 201)
	var channel shape.Named
	testkit.NoError(t, json.NewDecoder(response.Body).Decode(&channel))
	key.sendJSON("POST", notifications+"/rules", claims{"name": "ops", "trigger": "system_trouble", "channels": []string{channel.ID}}, 201)

	r.try(userClaims("ada")).is(403, "no list of groups")
	r.try(userClaims("ada", "groups", "former", "aud", "other")).is(403, "audience")
	r.provider.Locked(func() { r.provider.Broken = "/me" })
	r.try(userClaims("ada")).is(503)
	r.wantSuspension("ada", "")
	wantKeys(200)

	agent := roomclient.Config{Endpoint: r.URL(), Token: secret.NewText(made.AgentKey), AgentID: made.ID, HTTP: http.DefaultClient}
	appliancetest.Attach(t.Context(), t, &agent, testkit.Must(roomclient.Dial(t.Context(), &agent, roomclient.Current("socket"))))
	appliancetest.Attach(t.Context(), t, &agent, testkit.Must(roomclient.DialSSE(t.Context(), &agent, roomclient.Current("events"))))
	chats := ada.atGateway("GET", "/chats/events", nil, 200)
	tab := ada.follow(ada.get("/p/default/tasks"))
	tab.until("event: ping")

	r.try(memberOfGroups("ada")).is(403, "none of the allowed")
	r.wantSuspension("ada", "not_allowed")
	wantKeys(401)
	r.withBearer(made.RegistrationKey).sendJSON("POST", "/agents", claims{}, 403)
	r.stranger().post("/in", "email", "ada@example.org", "password", goodPassword).is(403, "suspended")
	tab.until("EOF")
	testkit.Must(io.ReadAll(chats.Body))
	r.Eventually("the agent's connections end", func() bool {
		socket, _ := r.Admin("GET", "/connections/socket", nil)
		events, _ := r.Admin("GET", "/connections/events", nil)
		return socket == 404 && events == 404
	})
	r.Eventually("the notification", func() bool {
		r.Clock.Advance(5 * time.Second)
		return notified.Load()
	})

	r.Restart()
	wantKeys(401)
	local := r.stranger() // no admin is left
	local.openLink(oneTimeLink(r.Server, "/console-links", nil)).shows()
	local.get("/").shows("ada is suspended")
	local.get("/people").shows("suspended")
	local.get(r.userPath("ada")).shows("no allowed group", "Disable", "Enable")
	signedIn(t, r.Server, "viewer").get("/").lacks("ada is suspended", "allowed group")

	r.trip(ada, ssoStart, staff).shows("admin in all projects")
	wantKeys(200)
	local.get("/").lacks("is suspended")
	r.trip(ada, "/in/sso/again", memberOfGroups("ada", "ops")).is(403)
	wantKeys(401)

	local.post(r.userPath("ada") + "/disable").shows().lacks("Undo")
	r.try(memberOfGroups("ada")).is(403, "disabled")
	r.try(staff).is(403, "disabled")
	wantKeys(401)
	wantAudited(t, r.Server, "person.suspended", "person.enabled", "person.disabled")
}

func TestSSOSuspendsTheUnconfirmed(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	const day = 24 * time.Hour
	r := newSSORig(t, forStaff)
	newAccount(r.Server, "password@example.org")
	r.signIn(memberOfGroups("ada", "staff", "ops"))
	r.signIn(memberOfGroups("cy", "staff"))
	r.signIn(memberOfGroups("dee", "staff"))
	r.Clock.Advance(time.Hour)
	r.signIn(memberOfGroups("ben", "staff", "ops"))
	r.Clock.Advance(8 * day)
	r.signIn(memberOfGroups("dee", "staff"))
	r.try(userClaims("cy")).is(403) // a refusal confirms nobody
	r.wantSuspension("cy", "")
	signedIn(t, r.Server, "admin").get("/people?unconfirmed=7d").shows("3 users", "ada@", "ben@", "cy@").lacks("dee@", "password@")

	r.reconfigure(func(c *config.Config) { c.SignIn.SuspendAfter = config.Duration(7 * day) })
	r.Clock.Advance(2 * time.Hour)
	for name, want := range map[string]string{"ada": "unconfirmed", "cy": "unconfirmed", "ben": "", "dee": ""} { // ben is the last admin
		r.wantSuspension(name, want)
	}
	r.signIn(memberOfGroups("ada", "staff", "ops"))
	r.Do("POST", r.userPath("cy")+"/enable", nil, 200, nil)
	r.Clock.Advance(6 * day)
	for name, want := range map[string]string{"ada": "", "cy": "", "ben": "unconfirmed"} {
		r.wantSuspension(name, want)
	}
	r.Clock.Advance(2 * day)
	r.wantSuspension("cy", "unconfirmed")
	var unlinked shape.Person
	r.Do("GET", r.userPath("password"), nil, 200, &unlinked)
	if unlinked.DisabledAt != nil {
		t.Error("a user without single sign-on was suspended")
	}
}
