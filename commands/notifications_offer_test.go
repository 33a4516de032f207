package commands

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

func TestTheFirstChannelOffersOneRuleForEverything(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	receiver := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer receiver.Close()
	run := func(stdio cli.Stdio, line string) string {
		var out, talk bytes.Buffer
		stdio.Out, stdio.Err = &out, &talk
		if code := Execute(t.Context(), strings.Fields(line), stdio, cli.Assets{}); code != 0 {
			t.Fatalf("%s: exit code %d: %s", line, code, &talk)
		}
		return talk.String()
	}
	for project, c := range map[string]struct {
		answer             string
		terminal, accepted bool
	}{
		"accepted":   {"\n", true, true},
		"declined":   {"n\n", true, false},
		"unanswered": {"", true, false},
		"redirected": {"y\n", false, false},
	} {
		s.NewProject(project)
		hasRule := func() bool {
			return s.Count(`SELECT count(*) FROM notification_rules JOIN projects USING (project_no)
				WHERE slug = ? AND trigger = 'needs_attention'`, project) == 1
		}
		create := "notifications channels create --kind webhook --url " + receiver.URL + " --data-dir " + s.Config.DataDir + " --project " + project
		talk := run(cli.Stdio{In: strings.NewReader(c.answer), InIsTerminal: true, IsTerminal: c.terminal}, create+" ops")
		_, command, printed := strings.Cut(talk, "run: signalbox ")
		if hasRule() != c.accepted || printed == c.accepted {
			t.Fatalf("%s: has the rule: %t, after %q", project, hasRule(), talk)
		}
		second := run(cli.Stdio{}, create+" second")
		if strings.Contains(second, "needs attention") {
			t.Errorf("%s: the second channel printed %q", project, second)
		}
		if printed {
			run(cli.Stdio{}, command)
		}
		if !hasRule() {
			t.Errorf("%s: %s created no rule", project, command)
		}
	}
}
