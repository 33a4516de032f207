package commands

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func executeWithoutEnv(t *testing.T, args ...string) (code int, stdout, stderr string) {
	var out, errs strings.Builder
	code = Execute(t.Context(), args, cli.Stdio{Out: &out, Err: &errs}, cli.Assets{})
	return code, out.String(), errs.String()
}

func TestRootHelpGroupsAllCommands(t *testing.T) {
	t.Parallel()
	_, help, _ := executeWithoutEnv(t, "help", "--all")
	want := regexp.MustCompile(`^Signalbox .*task queues.*rooms.*archives(?s).*\nGetting started:.*  serve .*\nTask queues:.*  tasks ` +
		`.*\nRooms:.*  rooms .*\nArchive:.*  jobs .*\nAdministration:.*  backup .*help topics:\s+signalbox exit-codes`)
	if !want.MatchString(help) || strings.Contains(help, "Additional Commands") {
		t.Errorf("help:\n%s", help)
	}
	for _, args := range [][]string{{"help", "exit-codes"}, {"exit-codes"}} {
		if code, topic, _ := executeWithoutEnv(t, args...); code != cli.ExitOK || strings.TrimSpace(topic) != cli.ExitCodesHelp {
			t.Errorf("%v: exit code %d:\n%s", args, code, topic)
		}
	}
}

func TestFamiliarWordsSuggestACommand(t *testing.T) {
	t.Parallel()
	root := Tree()
	for word, want := range map[string]string{
		"login": "console link", "archive": "jobs transfer", "copy": "jobs transfer, or folders add", "move": "jobs transfer --evict-after",
		"torrents": "inventory", "cron": "schedules", "webhook": "notifications channels", "rollback": "upgrade rollback",
	} {
		for _, args := range [][]string{{word}, {word, "a", "--yes"}, {word, "--help"}, {"help", word}} {
			if code, _, stderr := executeWithoutEnv(t, args...); code != cli.ExitUsage || !strings.Contains(stderr, "did you mean "+want+"?") {
				t.Errorf("%s: exit code %d: %s", args, code, stderr)
			}
		}
		if cmd, rest, err := root.Find(strings.Fields(strings.Split(want, ",")[0])); err != nil || cmd.ParseFlags(rest) != nil || cmd.Flags().NArg() > 0 {
			t.Errorf("%q is not a command", want)
		}
	}
}

func TestAServerOfAnotherVersionIsReportedOnce(t *testing.T) {
	t.Parallel()
	local := []string{"--data-dir", appliancetest.Start(t).Config.DataDir}
	silent := httptest.NewServer(http.NotFoundHandler())
	defer silent.Close()
	for _, c := range []struct {
		version string
		server  []string
		want    string
	}{
		{"test", local, ""},
		{"9.9.9", local, "warning: the server is version test and this program is 9.9.9"},
		{"9.9.9", []string{"--server", silent.URL}, "warning: the server does not report its version"},
	} {
		var out, talk strings.Builder
		Execute(t.Context(), append([]string{"projects", "show"}, c.server...), cli.Stdio{Out: &out, Err: &talk}, cli.Assets{Version: c.version})
		if said := talk.String(); !strings.HasPrefix(said, c.want) || strings.Count(said, "warning") != min(len(c.want), 1) {
			t.Errorf("%s with %q says %q, want %q", c.version, c.server, said, c.want)
		}
	}
}

func TestIgnoredFieldsAreReportedOnce(t *testing.T) {
	t.Parallel()
	older := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(shape.IgnoredFieldsHeader, "timezone")
		if r.URL.Path == cli.APIPrefix+"/projects" {
			_, _ = w.Write([]byte(`[{"slug":"default"}]`))
		} else {
			_, _ = w.Write([]byte(`{"slug":"default"}`))
		}
	}))
	defer older.Close()
	code, stdout, stderr := executeWithoutEnv(t, "projects", "show", "--server", older.URL, "--json") // two requests
	if code != cli.ExitOK || strings.Count(stderr, "warning: the server ignored timezone") != 1 || strings.Contains(stdout, "warning") {
		t.Errorf("exit code %d\nstdout: %s\nstderr: %s", code, stdout, stderr)
	}
}
