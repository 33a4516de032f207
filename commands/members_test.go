package commands

import (
	"cmp"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestMembers(t *testing.T) {
	t.Parallel()
	r := &run{dir: appliancetest.ShortDir(t)}
	serveForTest(t, r.dir)
	var done struct{}
	runJSON(t, r, cli.ExitOK, &done, "people", "create", "ben@example.com")
	for _, step := range []struct {
		args []string
		want string
	}{
		{[]string{"set", "ben", "viewer"}, "viewer in default;"},
		{[]string{"set", "ben@example.com", "operator", "--project", "default"}, "operator in default;"},
		{[]string{"set", "ben", "auditor", "--all-projects"}, "auditor in all projects;operator in default;"},
		{[]string{"remove", "ben", "--all-projects"}, "operator in default;"},
		{[]string{"remove", "ben@example.com"}, ""},
	} {
		runJSON(t, r, cli.ExitOK, &done, append([]string{"members"}, step.args...)...)
		var listed struct{ Items []shape.Membership }
		runJSON(t, r, cli.ExitOK, &listed, "members", "list")
		got := ""
		for _, m := range listed.Items {
			got += m.Role + " in " + cmp.Or(cli.Text(m.ProjectSlug), "all projects") + ";"
		}
		if got != step.want {
			t.Errorf("after %v: %q, want %q", step.args, got, step.want)
		}
	}
}
