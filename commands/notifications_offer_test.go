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
	s.NewProject("shop")
	hasRule := func() bool {
		return s.Count(`SELECT count(*) FROM notification_rules JOIN projects USING (project_no)
			WHERE slug = 'shop' AND trigger = 'needs_attention'`) == 1
	}
	create := "notifications channels create --kind webhook --url " + receiver.URL + " --data-dir " + s.Config.DataDir + " --project shop"
	typed := strings.NewReader("y\n")
	talk := run(cli.Stdio{In: typed, InIsTerminal: true, IsTerminal: true}, create+" ops")
	if typed.Len() == 0 {
		t.Error("the command read from the terminal, which would stop a script")
	}
	_, command, offered := strings.Cut(talk, "run: signalbox ")
	if !offered || hasRule() {
		t.Fatalf("has the rule: %t, after %q", hasRule(), talk)
	}
	second := run(cli.Stdio{}, create+" second")
	if strings.Contains(second, "needs attention") {
		t.Errorf("the second channel printed %q", second)
	}
	run(cli.Stdio{}, command)
	if !hasRule() {
		t.Errorf("%s created no rule", command)
	}
}
