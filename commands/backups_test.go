package commands

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/config"
	"signalbox/commands/cli"
)

func TestBackupsOnAShareThatRefusesChmod(t *testing.T) {
	needs.Root(t)
	t.Parallel()
	share := t.TempDir()
	beneathtest.MountFUSE(t, share, beneathtest.NoChmod)
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Backup.Dir = share }))
	r := &run{dir: s.Config.DataDir}
	runJSON(t, r, cli.ExitOK, &struct{}{}, "backups", "create")
	runJSON(t, r, cli.ExitOK, &struct{}{}, "backups", "verify")
	opts, out, _ := r.options("", false)
	execute(t.Context(), opts, []string{"doctor", "--request-timeout", "2m"}) // its exit code depends on this machine
	if !strings.Contains(out.String(), "Backups can be written to "+share) {
		t.Errorf("doctor says:\n%s", out)
	}
}
