package e2e

import (
	"encoding/json"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
)

// absentID names nothing.
const absentID = "00000000-0000-4000-8000-000000000000"

// accessRig makes requests as callers that have names. $name in a path or body is the id of what has that name.
type accessRig struct {
	*appliancetest.Server
	t       *testing.T
	ids     map[string]string
	headers map[string]http.Header
}

func newAccessRig(t *testing.T, s *appliancetest.Server) *accessRig {
	return &accessRig{s, t, map[string]string{"absent": absentID}, map[string]http.Header{"stranger": {}}}
}

func (r *accessRig) fill(text string) string {
	return os.Expand(text, func(name string) string { return r.ids[name] })
}

// try makes the request "METHOD path body". The caller "local" is the admin socket.
func (r *accessRig) try(caller, line string) (status int, body string) {
	r.t.Helper()
	part := append(strings.SplitN(r.fill(line), " ", 3), "{}")
	if caller == "local" {
		status, answer := r.Admin(part[0], strings.TrimPrefix(part[1], "/api/v1"), json.RawMessage(part[2]))
		return status, string(answer)
	}
	h, known := r.headers[caller]
	if !known {
		r.t.Fatalf("there is no caller %s", caller)
	}
	pairs := []string{"Content-Type", "application/json"}
	for name := range h {
		pairs = append(pairs, name, h.Get(name))
	}
	got := request(r.t, r.Server, part[0], part[1], part[2], pairs...)
	return got.status, string(got.body)
}

func (r *accessRig) want(status int, caller, line string) string {
	r.t.Helper()
	got, body := r.try(caller, line)
	if got != status {
		r.t.Errorf("%s as %s: %d %s, want %d", line, caller, got, body, status)
	}
	return body
}

var (
	firstID  = regexp.MustCompile(`"id":"([^"]+)"`)
	firstKey = regexp.MustCompile(`"(?:token|api_key|key)":"([^"]+)"`)
)

// create names what a request makes. If that has a key, it is a caller from now on.
func (r *accessRig) create(name, caller, line string) {
	r.t.Helper()
	status, body := r.try(caller, line)
	if status/100 != 2 {
		r.t.Fatalf("%s as %s: %d %s", line, caller, status, body)
	}
	r.name(name, body)
}

func (r *accessRig) name(name, answer string) {
	r.ids[name] = firstID.FindStringSubmatch(answer)[1]
	if key := firstKey.FindStringSubmatch(answer); key != nil {
		r.headers[name] = keyHeader(key[1])
	}
}

func (r *accessRig) apiKey(name, maker, fields string) {
	r.t.Helper()
	r.create(name, maker, `POST /api/v1/api-keys {"name":"`+name+`",`+fields+`}`)
}

// person makes somebody who is signed in, and an agent <name>_bot of theirs.
func (r *accessRig) person(name, role string) {
	r.t.Helper()
	body := `{"name":"` + name + `","email":"` + name + `@example.org","password":"long enough","role":"` + role + `"}`
	r.create(name, "local", "POST /api/v1/people "+body)
	c := r.stream("stranger", "POST /gateway/auth/login "+body).Cookies()[0]
	r.headers[name] = http.Header{"Cookie": {c.Name + "=" + c.Value}}
	r.create(name+"_bot", "local", `POST /api/v1/room-agents {"name":"`+name+`_bot","open":true,"owner_id":"$`+name+`"}`)
}

// stream makes a request whose answer is read as it comes.
func (r *accessRig) stream(caller, line string) *liveBody {
	r.t.Helper()
	part := append(strings.SplitN(r.fill(line), " ", 3), "")
	h := r.headers[caller].Clone()
	h.Set("Accept", "application/json, text/event-stream")
	return openBody(r.t, r.Client(), part[0], r.URL()+part[1], h, part[2])
}

// connect opens a connection of the agent, named like it, in the room. Its later operations are bound to that.
func (r *accessRig) connect(agent, room string) *liveBody {
	r.t.Helper()
	b := r.stream(agent, "GET /agents/$"+agent+"/events?connection_id="+agent+"&rooms=$"+room)
	b.until("connection_state")
	r.headers[agent].Set("X-Switch-Connection-Id", agent)
	return b
}

// operations returns the names of the arguments of each operation.
func (r *accessRig) operations(agent string) map[string]operationSchema {
	r.t.Helper()
	var all struct{ Operations map[string]operationSchema }
	must(r.t, json.Unmarshal([]byte(r.want(200, agent, "GET /agents/$"+agent+"/ops")), &all))
	return all.Operations
}

type operationSchema struct {
	Input struct{ Properties map[string]any } `json:"input_schema"`
}

// decisions returns the lines of a file of testdata/rights that are no comments.
func decisions(t *testing.T, file string) (lines []string) {
	t.Helper()
	text, err := os.ReadFile("testdata/rights/" + file)
	must(t, err)
	for line := range strings.SplitSeq(string(text), "\n") {
		if line != "" && line[0] != '#' {
			lines = append(lines, line)
		}
	}
	return lines
}
