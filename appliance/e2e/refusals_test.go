package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/kit/secret"
	"signalbox/transport/agentwire"
	"signalbox/transport/sim/agentclient"
	"signalbox/transport/sim/roomclient"
)

// sentencesAt joins the notes and sentences that the API has at the path.
func sentencesAt(s *appliancetest.Server, path string) string {
	var doc struct{ Notes, Sentences []string }
	s.Do("GET", path, nil, http.StatusOK, &doc)
	return strings.Join(append(doc.Notes, doc.Sentences...), "\n")
}

// firstBatch connects, sends one frame, leaves, and returns the refusal if there was one.
var firstBatch = map[string]func(*testing.T, agentclient.Config) error{
	"ws": func(t *testing.T, cfg agentclient.Config) error {
		ws, err := agentclient.DialWS(t.Context(), cfg)
		if err != nil {
			return err
		}
		defer guarded(t, ws).Abort()
		must(t, ws.SendJSON(agentwire.TypeEventBatch, batchID(), `{"events":[]}`))
		_, _, err = ws.Conn().ReadMessage()
		return err
	},
	"longpoll": func(t *testing.T, cfg agentclient.Config) error {
		lp, err := agentclient.OpenLP(t.Context(), cfg)
		if err == nil {
			_, err = lp.Upload(t.Context(), agentclient.Outgoing{Type: agentwire.TypeEventBatch, ID: batchID(), Payload: []byte(`{"events":[]}`)})
		}
		return err
	},
}

func TestServerSaysWhyAnAgentIsRefused(t *testing.T) {
	for via, attempt := range firstBatch {
		t.Run(via, func(t *testing.T) {
			log := &logs{}
			s := appliancetest.Start(t, frozen(), appliancetest.WithLog(log))
			off := func(by time.Duration) func(*agentclient.Config) {
				return func(c *agentclient.Config) { c.Now = func() time.Time { return s.Now().Add(by) } }
			}
			for _, c := range []struct {
				name        string
				spoil       func(*agentclient.Config) // nil: revoke it
				why, remedy string
			}{
				{"ahead", off(2 * time.Minute), "clock is 120 s ahead", "NTP"},
				{"behind", off(-time.Hour), "clock is 3600 s behind", "NTP"},
				{"stale", func(c *agentclient.Config) { c.ProjectSecret = secret.NewBytes(make([]byte, 32)) }, "secret is stale", "agents secret stale"},
				{"revoked", nil, "token is revoked", "agents create"},
				{"mistyped", func(c *agentclient.Config) { c.Token = secret.NewText(c.Token.Reveal() + "x") }, "belongs to no agent", "Check Z4J_TOKEN"},
			} {
				m := s.Mint(c.name)
				show := "/projects/default/agents/" + m.ID.String()
				explain := "/projects/default/commands/" + s.Issue(m, "cancel-task", cancelFields("t")).ID + "/explain"
				if c.spoil == nil {
					s.Revoke(m)
				}
				for range 3 {
					if attempt(t, s.With(m, c.spoil)) == nil {
						t.Fatalf("%s: admitted", c.name)
					}
				}
				for where, text := range map[string]string{"log": log.String(), "show": sentencesAt(s, show), "explain": sentencesAt(s, explain)} {
					if strings.Count(text, c.why) != 1 || !strings.Contains(text, c.remedy) || !strings.Contains(text, via) ||
						strings.Contains(text, m.Token.Reveal()) {
						t.Errorf("%s, %s: %s", c.name, where, text)
					}
				}
				if c.spoil == nil {
					continue
				}
				s.Clock.Advance(time.Millisecond)
				must(t, attempt(t, m.Config))
				if text := sentencesAt(s, show); strings.Contains(text, "refused") {
					t.Errorf("%s, once mended: %s", c.name, text)
				}
			}
		})
	}
}

func TestServerSaysWhyARoomAgentIsRefused(t *testing.T) {
	log := &logs{}
	s := appliancetest.Start(t, frozen(), appliancetest.WithLog(log))
	const why = "key is missing, wrong"
	for _, via := range []string{"socket", "http", "mcp"} {
		bot := enlist(s, via)
		wrong, show := *bot, "/room-agents/"+bot.AgentID.String()
		wrong.Token = secret.NewText("mistyped")
		switch via {
		case "socket":
			st, err := roomclient.Dial(t.Context(), &wrong, opening())
			must(t, err)
			over(t, st)
		case "http":
			request(t, s, "GET", "/agents/"+bot.AgentID.String()+"/ops", "", "Authorization", "Bearer mistyped")
		case "mcp":
			request(t, s, "POST", "/mcp", "{}", "Authorization", "Bearer mistyped")
		}
		s.Eventually("the note of "+via, func() bool { return strings.Contains(sentencesAt(s, show), why) })
		join(t, "websocket", bot, opening())
		if text := sentencesAt(s, show); text != "" {
			t.Errorf("%s, once mended: %s", via, text)
		}
	}
	request(t, s, "GET", "/agents/"+uuid.NewString()+"/ops", "")
	if n := strings.Count(log.String(), why); n != 1 {
		t.Errorf("%d lines for one address", n)
	}
}

func TestServerSaysWhyADaemonIsRefused(t *testing.T) {
	log := &logs{}
	s := appliancetest.Start(t, appliancetest.WithLog(log))
	nas := s.NewMachine("nas")
	nas.Start()
	const why = "token is not one that the server accepts"
	show, good := "/daemons/"+nas.ID.String(), nas.Config.TokenFile
	wrong := filepath.Join(nas.Dir, "wrong.token")
	must(t, os.WriteFile(wrong, []byte(strings.Repeat("x", 43)), 0o600))
	for _, file := range []string{wrong, good} {
		nas.Stop()
		nas.Config.TokenFile = file
		nas.Launch()
		s.Eventually("the note to follow "+file, func() bool { return strings.Contains(sentencesAt(s, show), why) == (file == wrong) })
	}
	if n := strings.Count(log.String(), why); n != 1 {
		t.Errorf("%d lines in the log", n)
	}
}

func TestWaitingFireSaysWhyItsAgentIsRefused(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	stale := s.With(s.Mint("a"), func(c *agentclient.Config) { c.ProjectSecret = secret.NewBytes(make([]byte, 32)) })
	wantStatus(t, firstBatch["longpoll"](t, stale), http.StatusConflict)
	var made struct{ ID string }
	s.Do("POST", "/projects/default/schedules", map[string]any{"name": "nightly", "engine": "celery", "kind": "cron",
		"expression": "0 0 * * *", "task_name": "mail.send"}, http.StatusCreated, &made)
	path := "/projects/default/schedules/" + made.ID
	must(t, s.Try("POST", path+"/trigger", struct{}{}, nil))
	if text := sentencesAt(s, path+"/explain"); !strings.Contains(text, "secret is stale") {
		t.Error(text)
	}
}
