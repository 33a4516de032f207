package commands

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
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
		{line: scripted + " --if-missing", stdin: slacktest.BotToken + "\n", want: "has been created"},
		{line: create + " --if-missing", want: "already exists"},
		{line: "rooms show ops", want: `bridged to: +#?alerts \(slack\)`},
		{line: "rooms list", want: "all, bridged"},
		{line: "bridges pair team plaza news", exit: cli.ExitUsage, want: "files in plaza.*--yes"},
		{line: "bridges pair team plaza alerts --yes", exit: cli.ExitConflict},
		{line: "bridges pair team plaza news --yes", want: "plaza +#?news"},
		{line: "bridges pair team plaza news --if-missing", want: "already exists"},
		{line: "bridges allow team bot"},
		{line: "bridges show team", want: "guests may address: +bot"},
		{line: "bridges allow team bot --revoke"},
		{line: "bridges show team --json", want: `"allowed_agents":\[\]`},
		{line: "bridges unlink team U1", exit: cli.ExitNotFound},
		{line: "bridges disable team"},
		{line: "rooms say ops hello"},
		{line: "rooms say plaza hello"},
		{line: "bridges list", want: "team +slack +disabled +2 +2 "},
		{line: "bridges unpair team plaza", exit: cli.ExitUsage, want: "backlog of 1 will not be sent"},
		{line: "bridges unpair team plaza --yes"},
		{line: "bridges update team --token-file -", stdin: "xoxb-wrong", exit: cli.ExitUsage},
		{line: "bridges update team", terminal: true, stdin: slacktest.BotToken + "\n" + slacktest.AppToken + "\n"},
		{line: "bridges enable team"},
	} {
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
	testkit.Eventually(t, "the backlog is sent", func() bool { return len(workspace.Messages(channel)) == 1 })
	runJSON(t, r, cli.ExitOK, &struct{}{}, "bridges", "delete", "team", "--yes")
	testkit.Eventually(t, "the bridge disconnects", func() bool { return workspace.Sockets() == 0 })
}
