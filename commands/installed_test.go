package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/ops/installed"
	"signalbox/commands/cli"
)

func TestTheInstalledServiceIsNamedAndYieldsToOtherPlaces(t *testing.T) {
	dir := t.TempDir()
	s := &installed.Service{DataDir: dir, ConfigFile: filepath.Join(dir, "signalbox.toml")}
	if err := os.WriteFile(s.ConfigFile, []byte(`data_dir = "by-hand"`), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ env, args, want string }{
		{"", "backups take-over", "using the installed service in " + dir + "\nTake over"},
		{"", "status", "cannot reach " + dir}, // the unit overrides the file
		{"SIGNALBOX_CONFIG=" + s.ConfigFile, "status", "cannot reach by-hand/"},
		{"SIGNALBOX_SERVER_ADMIN_SOCKET=", "status", "cannot reach signalbox-data/"},
		{"", "config show", "signalbox-data"},
	} {
		var said strings.Builder
		Execute(t.Context(), strings.Fields(c.args), cli.Stdio{In: strings.NewReader("n\n"), InIsTerminal: true, Out: &said, Err: &said,
			Env: []string{c.env}, Installed: s}, cli.Assets{})
		if !strings.Contains(said.String(), c.want) {
			t.Errorf("%s %s: want %q in\n%s", c.env, c.args, c.want, &said)
		}
	}
}
