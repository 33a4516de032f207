package commands

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/server"
	"signalbox/commands/cli"
	"signalbox/transport/chat/slack/slacktest"
)

func TestBridgeCommands(t *testing.T) {
	t.Parallel()
	workspace := slacktest.Start(t)
	channel := workspace.AddChannel("alerts", false)
	workspace.AddChannel("news", false)
	r := &run{dir: appliancetest.ShortDir(t)}
	r.url = serveForTest(t, r.dir)
	appToken := filepath.Join(r.dir, "app.token")
	testkit.NoError(t, os.WriteFile(appToken, []byte("\ufeff"+slacktest.AppToken+"\r\n"), 0o600))
	create := "bridges create team --kind slack --room ops --channel alerts --url " + workspace.Options().URL
	scripted := create + " --yes --token-file - --app-token-file " + appToken
	for _, step := range []struct {
		line, stdin, want string
		terminal          bool
		settled           bool // it waits until nothing is left to send
		exit              int
	}{
		{line: "roomagents register bot --open"},
		{line: "rooms create ops --agent bot"},
		{line: "rooms create plaza"},
		{line: "roomagents grants add bot --room ops"},
		{line: "bridges manifest", want: "socket_mode_enabled"},
		{line: create, exit: cli.ExitUsage, want: "can read all new messages.*bot can quote.*from a phone.*--yes"},
		{line: create, terminal: true, stdin: "n\n", exit: cli.ExitFailed, want: "Pair ops with alerts"},
		{line: create + " --yes", exit: cli.ExitUsage, want: "--token-file: is required"},
		{line: create + " --yes --token-file " + slacktest.BotToken, exit: cli.ExitUsage, want: "no such file"},
		{line: create + " --yes --user ann", exit: cli.ExitUsage, want: "for Matrix"},
		{line: scripted, stdin: `"` + slacktest.BotToken + `"`, exit: cli.ExitUsage, want: "quotation mark"},
		{line: scripted, stdin: "xoxb-wrong", exit: cli.ExitUsage, want: "--token-file"},
		{line: scripted + " --channel absent", stdin: slacktest.BotToken, exit: cli.ExitUsage, want: "--channel"},
		{line: scripted + " --if-missing", stdin: slacktest.BotToken + "\n", want: "warning: .* in #alerts stays there.*has been created"},
		{line: create + " --if-missing", want: "already exists"},
		{line: "rooms show ops", want: `bridged to: +#?alerts \(slack\)`},
		{line: "rooms list", want: "all, by invitation, bridged"},
		{line: "bridges pair team plaza news", exit: cli.ExitUsage, want: "files in plaza.*--yes"},
		{line: "bridges pair team plaza alerts --yes", exit: cli.ExitConflict},
		{line: "bridges pair team plaza news --yes", want: "plaza +#?news"},
		{line: "bridges pair team plaza news --if-missing", want: "already exists"},
		{line: "bridges allow team bot", want: "other agents.*--owner-only"},
		{line: "bridges show team", want: "guests may address: +bot"},
		{line: "bridges allow team bot --revoke"},
		{line: "bridges show team --json", want: `"allowed_agents":\[\]`},
		{line: "bridges unlink team U1", exit: cli.ExitNotFound},
		{line: "bridges disable team", settled: true},
		{line: "rooms say ops hello"},
		{line: "rooms say plaza hello"},
		{line: "bridges list", want: "team +slack +disabled +2 +2 "},
		{line: "bridges unpair team plaza", exit: cli.ExitUsage, want: "backlog of 1 will not be sent"},
		{line: "bridges unpair team plaza --yes"},
		{line: "bridges update team --token-file -", stdin: "xoxb-wrong", exit: cli.ExitUsage},
		{line: "bridges update team", terminal: true, stdin: slacktest.BotToken + "\n" + slacktest.AppToken + "\n"},
		{line: "bridges enable team"},
	} {
		if step.settled {
			testkit.Eventually(t, "the pairings are announced", func() bool {
				opts, out, _ := r.options("", false)
				execute(t.Context(), opts, []string{"bridges", "list"})
				return regexp.MustCompile(`connected +2 +0 `).MatchString(out.String())
			})
		}
		opts, out, talk := r.options(step.stdin, step.terminal)
		exit := execute(t.Context(), opts, strings.Fields(step.line))
		text := out.String() + talk.String()
		if exit != step.exit || !regexp.MustCompile("(?s)"+step.want).MatchString(text) {
			t.Errorf("%s: exit code %d, want %d and %q:\n%s", step.line, exit, step.exit, step.want, text)
		}
		if strings.Contains(text, slacktest.BotToken) || strings.Contains(text, slacktest.AppToken) {
			t.Errorf("%s printed a token", step.line)
		}
	}
	testkit.Eventually(t, "the backlog is sent", func() bool {
		return countInSlack(workspace, channel, "hello") == 1 && countInSlack(workspace, channel, "running again") == 1
	})
	runJSON(t, r, cli.ExitOK, &struct{}{}, "bridges", "delete", "team", "--yes")
	testkit.Eventually(t, "the bridge disconnects", func() bool { return workspace.Sockets() == 0 })
	testkit.Eventually(t, "the channel hears of it", func() bool { return countInSlack(workspace, channel, "no longer paired") == 1 })
}

func countInSlack(workspace *slacktest.Server, channel, text string) (n int) {
	for _, m := range workspace.Messages(channel) {
		if strings.Contains(m.Text, text) {
			n++
		}
	}
	return n
}

// bridgedServer has the bridge team, which pairs the room ops with a channel of the mock.
type bridgedServer struct {
	*appliancetest.Server
	t       *testing.T
	slack   *slacktest.Server
	channel string
}

func newBridgedServer(t *testing.T) bridgedServer {
	s := bridgedServer{Server: appliancetest.Start(t), t: t, slack: slacktest.Start(t)}
	s.channel = s.slack.AddChannel("alerts", false)
	s.Do("POST", "/bridges", map[string]any{"name": "team", "kind": "slack", "url": s.slack.URL, "token": slacktest.BotToken,
		"app_token": slacktest.AppToken, "room_id": s.Room("ops", s.RoomAgent("bot")), "channel": s.channel}, 201, nil)
	s.await("connected")
	s.Eventually("the pairing is announced", func() bool { return s.Count("SELECT count(*) FROM bridge_outbox") == 0 })
	return s
}

// cli returns the first match of want in a command's output.
func (s bridgedServer) cli(line, want string) string {
	s.t.Helper()
	r := &run{dir: s.Config.DataDir}
	opts, out, talk := r.options(slacktest.BotToken, false)
	execute(s.t.Context(), opts, strings.Fields(line))
	match := regexp.MustCompile(want).FindStringSubmatch(out.String() + talk.String())
	if match == nil {
		s.t.Fatalf("%s: want %q in:\n%s%s", line, want, out, talk)
	}
	return match[0]
}

func (s bridgedServer) await(state string) {
	s.Eventually(state, func() bool { return strings.Contains(s.cli("bridges list", "team .*"), state) })
}

func TestBridgeHintMovesABrokenPair(t *testing.T) {
	t.Parallel()
	s := newBridgedServer(t)
	s.slack.Kick(s.channel)
	s.await("failing")
	s.cli("rooms say ops waits", "")
	s.cli("bridges unpair team ops", "move the pair instead")
	next := s.slack.AddChannel("next", false)
	hint := s.cli("bridges show team", "bridges pair .* CHANNEL")
	s.cli(strings.Replace(hint, "CHANNEL", "next --yes", 1), "backlog")
	s.Eventually("the message, the notice of the move and the announcement arrive", func() bool { return len(s.slack.Messages(next)) == 3 })
}

func TestEditingABridgedMessageNamesTheService(t *testing.T) {
	t.Parallel()
	s := newBridgedServer(t)
	s.cli("rooms say ops hunter2", "")
	place := s.cli("rooms search hunter2", `ops:\d+`)
	s.cli("rooms edit-message "+place+" redacted", "alerts on Slack, which can keep the earlier text")
}

func TestShuttingAUserOutNamesTheChannel(t *testing.T) {
	t.Parallel()
	s := newBridgedServer(t)
	s.Do("POST", "/people", map[string]any{"name": "Ben", "email": "ben@example.com"}, 201, nil)
	s.cli("rooms invite ops --person Ben", "Ben")
	s.cli("people disable Ben", "warning: If Ben is in #alerts on Slack, they can still read the room ops there")
	s.cli("rooms remove ops --person Ben", "warning: Members of #alerts on Slack can still read this room")
}

func TestBridgeUnlink(t *testing.T) {
	t.Parallel()
	s := newBridgedServer(t)
	account := s.slack.AddUser("ann")
	s.slack.Post(s.channel, slacktest.Message{UserID: account, Text: "hello"})
	s.Eventually("the account is known", func() bool { return s.Count("SELECT count(*) FROM bridge_accounts") == 1 })
	for flag, want := range map[string]string{"": "is a guest again", " --json": `"deleted":true`} {
		s.Stop()
		s.Write("UPDATE bridge_accounts SET person_no = (SELECT min(person_no) FROM people), linked_at = 1")
		s.Restart()
		s.cli("bridges show team", account)
		s.cli("bridges unlink team "+account+flag, want)
		s.cli("bridges show team --json", `"links":\[\]`)
	}
}

func TestBridgeOfARehearsalContactsNobody(t *testing.T) {
	t.Parallel()
	s := newBridgedServer(t)
	s.slack.RateLimit("chat.postMessage", time.Hour)
	s.cli("rooms say ops waits", "")
	s.Eventually("the first attempt", func() bool { return s.slack.Calls("chat.postMessage") == 2 })
	s.Stop()
	before := s.slack.AllCalls()
	testkit.NoError(t, server.MarkRehearsal(s.Config.DataDir))
	s.Restart()
	for _, line := range []string{"enable team", "pair team ops alerts --yes", "update team --token-file -"} {
		s.cli("bridges "+line, "rehearsal")
	}
	s.cli("bridges list", "stopped +1 +1 ")
	s.Stop()
	if s.slack.AllCalls() != before {
		t.Errorf("the rehearsal made %d requests", s.slack.AllCalls()-before)
	}
}
