//go:build interop

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
)

// The client is run as the manual prints it.
func TestInteropFirstClientAnswersWhatWaited(t *testing.T) {
	t.Parallel()
	python, err := virtualEnvironment("testdata/interop/requirements.txt")
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("../../docs/room-agents.md")
	if err != nil {
		t.Fatal(err)
	}
	_, program, _ := strings.Cut(string(page), "```python title=\"client.py\"\n")
	program, _, _ = strings.Cut(program, "```")
	s, dir := appliancetest.Start(t), t.TempDir()
	r := &rig{t: t, dir: dir, tools: tools{source: dir}}
	bot := s.RoomAgent("bot")
	plaza := s.Room("plaza", bot)
	env := []string{"PYTHONUNBUFFERED=1", "SWITCH_API_ENDPOINT=" + s.URL(), "SWITCH_AGENT_ID=" + bot.AgentID.String(),
		"SWITCH_API_TOKEN=" + bot.Token.Reveal()}
	for i, run := range []string{"1", "2"} {
		if _, err := s.Say(plaza, "@bot question "+run); err != nil {
			t.Fatal(err)
		}
		if i > 0 { // an answer that takes longer than a connection lives without pongs
			head, rest, found := strings.Cut(program, `return "Build`)
			if !found {
				t.Fatal("the client's answer is not where this test delays it")
			}
			program = head + `import time; time.sleep(10); return "Build` + rest
		}
		client := r.startDaemon("client"+run, python, env, "-c", program)
		r.eventually("the cursor is behind the question", func() (bool, any) {
			cursor, _ := os.ReadFile(filepath.Join(dir, bot.AgentID.String()+".cursor"))
			return string(cursor) == run, string(cursor)
		})
		client.stop()
		if n := s.Count(`SELECT count(*) FROM room_items WHERE body = 'Build 214 is green.'`); n != i+1 {
			t.Fatalf("%d answers to %s questions", n, run)
		}
		if log, err := os.ReadFile(client.log); err != nil || i > 0 && strings.Contains(string(log), "question 1") {
			t.Fatalf("the client did not start at its cursor: %s, %v", log, err)
		}
	}
}
