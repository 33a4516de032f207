package api

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

// caller is a person or a key, proved by its id as the console does.
type caller struct {
	g      *rig
	client *Client
	id     string
}

func (g *rig) caller(id string) caller { return caller{g, g.api.Client(), id} }

// person makes one with roles by project slug; "" is all projects.
func (g *rig) person(name string, roles map[string]access.Role) caller {
	var p idOf
	g.ok(http.StatusCreated, "POST", "/people", `{"name":"`+name+`","email":"`+name+`@example.org"}`, &p)
	for slug, role := range roles {
		path := "/memberships"
		if slug != "" {
			path = "/projects/" + slug + path
		}
		g.ok(http.StatusOK, "POST", path, `{"person":"`+name+`","role":"`+string(role)+`"}`, nil)
	}
	return g.caller(p.ID)
}

// do returns 200 and the answer for any success, else the status and the message.
func (c caller) do(method, path, body string) (int, string) {
	var in any
	if body != "" {
		in = json.RawMessage(body)
	}
	var out json.RawMessage
	err := c.client.Call(c.g.t.Context(), func(ctx context.Context) (access.Principal, error) { return c.g.access.Principal(ctx, c.id) },
		method, path, in, &out)
	if err != nil {
		return transport.ClassOf(err).Status, fault.Message(err)
	}
	return http.StatusOK, string(out)
}

// gets wants a status, and texts in the answer; one that begins with ! must be absent.
func (c caller) gets(status int, method, path, body string, texts ...string) string {
	c.g.t.Helper()
	got, answer := c.do(method, path, body)
	if got != status {
		c.g.t.Errorf("%s %s %s: %d, want %d: %s", method, path, body, got, status, answer)
	}
	for _, text := range texts {
		if rest, absent := strings.CutPrefix(text, "!"); strings.Contains(answer, rest) == absent {
			c.g.t.Errorf("%s %s: want %s in %s", method, path, text, answer)
		}
	}
	return answer
}

// makes returns the id of what a POST made.
func (c caller) makes(path, body string) string {
	c.g.t.Helper()
	var made struct {
		ID          string
		Agent, Item shape.Named
	}
	c.g.must(json.Unmarshal([]byte(c.gets(200, "POST", path, body)), &made))
	return made.ID + made.Agent.ID + made.Item.ID
}

func (c caller) key(body string) caller { return caller{c.g, c.client, c.makes("/api-keys", body)} }

// A person gets into a route when a key with one of their memberships would, and into rooms and their own keys always.
func TestEveryRouteAndMembership(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	for name, roles := range map[string]map[string]access.Role{
		"none": nil, "elsewhere": {"two": access.Admin}, "mixed": {"one": access.Viewer, "two": access.Admin},
		"both": {"one": access.Operator, "": access.Auditor}, "owner": {"one": access.Admin, "": access.Viewer}, "root": {"": access.Admin},
	} {
		p := g.person(name, roles)
		g.ok(http.StatusOK, "PUT", "/people/"+p.id+"/role", `{"role":"admin"}`, nil) // of rooms, which must add nothing
		who, err := g.access.Principal(t.Context(), p.id)
		g.must(err)
		for _, rt := range routes() {
			want := rt.where == anywhere || rt.inRooms() || strings.HasPrefix(rt.path, "/api-keys") || rt.method+rt.path == "GET/projects"
			for slug, role := range roles {
				want = want || (slug != "two" || rt.where != inProject) && mayCall(rt, role, access.DefaultScopes(role), slug != "")
			}
			if got := p.client.Admits(who, rt.method, rt.url("one"), g.project.ID); got != want {
				t.Errorf("%s %s by %s: admitted %v", rt.method, rt.path, name, got)
			}
			if !want {
				p.gets(403, rt.method, rt.url("one"), "")
			}
		}
	}
}

func TestPersonActsWithTheRoleOfEachProject(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	g.online()
	g.person("nina", nil).gets(200, "GET", "/projects", "", "[]")
	vera := g.person("vera", map[string]access.Role{"two": access.Viewer})
	vera.gets(200, "GET", "/projects", "", `"two"`, `!"one"`)
	vera.gets(403, "GET", "/projects/absent", "", vera.gets(403, "GET", "/projects/one", ""))
	vera.gets(403, "POST", "/projects/two/commands", "{}", "role operator")

	olga := g.person("olga", map[string]access.Role{"one": access.Operator, "two": access.Admin, "": access.Auditor})
	to := `{"agent_id":"` + g.agent.ID.String() + `",`
	olga.gets(403, "POST", "/projects/one/commands", to+`"action":"purge_queue","payload":{"queue":"q","force":true}}`)
	id := olga.makes("/projects/one/commands/cancel-task", to+`"engine":"celery","task_id":"t"}`)
	olga.gets(200, "GET", "/projects/one/commands/"+id+"/explain", "", "issued by olga", `"issued_by":"`+olga.id, `"issued_by_name":"olga"`)
	olga.gets(200, "GET", "/projects/one/audit?user_id="+olga.id, "", `"user_name":"olga"`)
	if csv := g.ok(200, "GET", "/audit?format=csv", "", nil); !strings.Contains(string(csv.body), "user_id,action") {
		t.Errorf("the columns of the export moved: %.100s", csv.body)
	}
}

func TestNoMemberGivesMoreThanTheyHave(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	local, nina := g.caller("local"), g.person("nina", nil)
	ada := g.person("ada", map[string]access.Role{"one": access.Admin, "two": access.Viewer})
	const admin = `{"person":"nina@example.org","role":"admin"}`
	ada.gets(200, "POST", "/projects/one/memberships", admin)
	ada.gets(422, "POST", "/projects/one/memberships", `{"person":"nina","role":"boss"}`, "role:")
	ada.gets(422, "POST", "/projects/one/memberships", `{"person":"operator@localhost","role":"viewer"}`, "built in")
	ada.gets(403, "POST", "/api-keys", `{"name":"k","role":"viewer"}`)
	two, err := g.access.GetProject(t.Context(), "two", false)
	g.must(err)
	ada.gets(403, "POST", "/api-keys", `{"name":"k","role":"operator","project_id":"`+two.ID.String()+`"}`)

	narrow := local.key(`{"name":"narrow","scopes":["memberships:write"]}`)
	narrow.gets(403, "POST", "/memberships", admin)
	narrow.gets(403, "DELETE", "/projects/one/memberships/nina", "")
	theirs := local.key(`{"name":"theirs","role":"viewer","project_id":"` + two.ID.String() + `"}`)
	ada.gets(200, "GET", "/api-keys", "", "[]")
	ada.gets(404, "DELETE", "/api-keys/"+theirs.id, "")
	ada.gets(200, "GET", "/projects/one/resolve?kind=apikey&prefix="+theirs.id, "", "!"+theirs.id)

	root := g.person("root", map[string]access.Role{"": access.Admin})
	root.gets(403, "PUT", "/people/"+root.id+"/role", `{"role":"admin"}`)
	root.gets(403, "POST", "/people", `{"name":"x","email":"x@example.org","role":"admin"}`)
	root.gets(403, "POST", "/people/"+nina.id+"/disable?hand_over_to="+root.id, "")
	root.gets(409, "POST", "/people/"+root.id+"/disable", "")
	root.gets(409, "DELETE", "/memberships/root", "")
	root.gets(409, "POST", "/memberships", `{"person":"root","role":"viewer"}`)
	root.gets(200, "POST", "/memberships", admin)
	before, err := g.access.Principal(t.Context(), root.id)
	g.must(err)
	root.gets(200, "DELETE", "/memberships/root", "")
	if _, err := g.access.SetMembership(t.Context(), before, before.PersonID, access.Admin, nil); !fault.Is(err, fault.Forbidden) {
		t.Errorf("a request admitted before the removal gave a membership: %v", err)
	}
}

func TestKeysShrinkAndEndWithTheirPerson(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	local, ada := g.caller("local"), g.person("ada", map[string]access.Role{"": access.Admin, "two": access.Auditor})
	parent, small := ada.key(`{"name":"parent","role":"admin"}`), ada.key(`{"name":"small","role":"operator","scopes":["tasks:write"]}`)
	child := parent.key(`{"name":"child","role":"admin"}`)
	small.gets(403, "GET", "/projects/one/agents", "")
	small.gets(403, "POST", "/api-keys", `{"name":"k","role":"viewer"}`)
	local.gets(200, "DELETE", "/api-keys/"+parent.id+"?hand_over=true", "")
	child.gets(200, "GET", "/people", "")

	local.gets(200, "DELETE", "/memberships/ada", "")
	child.gets(403, "GET", "/people", "")
	child.gets(403, "GET", "/projects/one/tasks", "")
	child.gets(200, "GET", "/projects/two/audit", "")
	child.gets(403, "POST", "/projects/two/agents", `{"name":"a"}`)
	small.gets(200, "GET", "/projects/two/tasks", "")
	small.gets(403, "POST", "/projects/two/tasks/bulk-delete", "{}")
	small.gets(403, "GET", "/projects/two/audit", "")
	ada.gets(200, "GET", "/api-keys", "", child.id, small.id)

	local.gets(200, "POST", "/people/"+ada.id+"/disable", "")
	child.gets(401, "GET", "/whoami", "")
	local.gets(200, "POST", "/people/"+ada.id+"/enable", "")
	local.gets(200, "DELETE", "/projects/two/memberships/ada", "")
	child.gets(403, "GET", "/projects/two/tasks", "")
	ada.gets(200, "DELETE", "/api-keys/"+child.id, "")
}

func TestRoleEndsWhileTheBodyArrives(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	var key shape.MintedAPIKey
	ada := g.person("ada", map[string]access.Role{"": access.Admin})
	g.must(json.Unmarshal([]byte(ada.gets(200, "POST", "/api-keys", `{"name":"k","role":"admin"}`)), &key))
	body, send := io.Pipe()
	defer body.Close()
	go func() {
		defer send.Close()
		_, _ = io.WriteString(send, `{"name":`) // returns once the handler reads, so the request was admitted
		g.caller("local").gets(200, "POST", "/memberships", `{"person":"ada","role":"viewer"}`)
		_, _ = io.WriteString(send, `"late"}`)
	}()
	r, w := httptest.NewRequest("POST", Prefix+"/projects/one/agents", body), httptest.NewRecorder()
	r.Header.Set("Authorization", "Bearer "+key.Token)
	if g.handler.ServeHTTP(w, r); w.Code != http.StatusForbidden {
		t.Errorf("%d %s", w.Code, w.Body)
	}
	ada.gets(200, "GET", "/projects/one/agents", "", `!"late"`)
}
