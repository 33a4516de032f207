package console_test

import (
	"net/http"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/sim/agentclient"
)

func TestAgentFromMintingToRevoking(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	admin, operator := signedIn(t, s, "admin"), signedIn(t, s, "operator")
	const all = "/p/default/agents"
	admin.get(all).shows("No agents yet", "Connect a worker")
	operator.post(all+"/new", "name", "web", "address", s.URL()).is(http.StatusForbidden)
	admin.post(all+"/new", "name", "web", "address", "vm:7700").is(http.StatusUnprocessableEntity, "Must look like")
	admin.post(all+"/new", "name", "a\nEND\nb", "address", s.URL()).is(http.StatusUnprocessableEntity, "Must be one line")

	minted := admin.post(all+"/new", "name", "web", "address", s.URL()+"/").
		shows("Waiting for web to connect", "<<'END' export Z4J_BRAIN_URL=", "worker_send_task_events = True").lacks("refuse plain http")
	env := map[string]string{}
	for _, m := range regexp.MustCompile(`export Z4J_(\w+)=(\S+)`).FindAllStringSubmatch(minted.text(), -1) {
		env[m[1]] = m[2]
	}
	one := all + "/" + env["AGENT_ID"]
	admin.post(all+"/new", "name", "web", "address", s.URL()).is(http.StatusConflict)
	admin.post(all+"/new", "name", hostile, "address", "http://vm.example:7700").shows("'"+hostile+"'", "refuse plain http")
	operator.get(all + "/web").shows("It has never connected").lacks("Revoke")
	key, err := agentclient.DecodeSecret(env["HMAC_SECRET"])
	if err != nil {
		t.Fatal(err)
	}
	admin.get(one+"/setup").shows("Waiting for web", "No failed connection attempts").lacks(env["TOKEN"], env["HMAC_SECRET"], "caller was refused", "web was refused")
	if _, err := agentclient.DialWS(t.Context(), agentclient.Config{URL: env["BRAIN_URL"], Token: secret.NewText("mistyped"), ProjectSecret: key}); err == nil {
		t.Fatal("a wrong token was taken")
	}
	admin.get(one+"/setup").shows("An unknown caller was refused", "It may be web")
	d := deploy(t, s, agentclient.Config{URL: env["BRAIN_URL"], Token: secret.NewText(env["TOKEN"]), ProjectSecret: key, Engines: []string{"celery"}})
	d.heartbeat(`{"telemetry_loss":{"buffer_id":"b","runtime_id":"r","event_records":0}}`)
	admin.get(one+"/setup").shows("web is connected", "Run a task")
	admin.get(one).shows("connected, with 1 session", "WebSocket", "None reported", "Revoke")
	d.report(d.ended("failed", "mail.send", "web@vm", 0))
	admin.get(one+"/setup").shows("One of its tasks has failed", "See why")
	d.heartbeat(`{"telemetry_loss":{"buffer_id":"b","runtime_id":"r","event_records":7,"adapter_events":{"celery":2}}}`)
	operator.get(one).shows("9 events lost").lacks("None reported")
	operator.get(all).shows("1 of 2 agents online", hostile+" never connected").lacks("New agent")

	operator.post(one+"/revoke", "confirm", "web").is(http.StatusForbidden)
	admin.post(one+"/revoke", "confirm", "no").is(http.StatusUnprocessableEntity, "This closes 1 session")
	admin.post(one+"/revoke", "confirm", "web").shows("Revoked web.", "0 of 1 agent online").lacks("web revoked")
	admin.get(all + "?state=revoked").shows("web revoked").lacks(hostile)
	admin.get(one + "/setup").shows("its token no longer works").lacks("Revoke…")
}

func TestARevokedAgentIsFoundByItsName(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.Revoke(s.Mint("old"))
	v := signedIn(t, s, "viewer")
	p := v.get("/p/default/agents/old")
	p.shows("It was revoked", "signalbox agents show "+strings.TrimPrefix(p.path, "/p/default/agents/"))
	v.get("/p/default/agents/never").is(http.StatusNotFound)
}
