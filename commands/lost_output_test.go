package commands

import (
	"strings"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

func TestAResultThatCannotBeWrittenFailsTheCommand(t *testing.T) {
	t.Parallel()
	env := []string{"SIGNALBOX_DATA_DIR=" + appliancetest.Start(t).Config.DataDir}
	for _, line := range []string{"version", "projects create shop", "console link", "projects list", "projects list --json"} {
		var errs strings.Builder
		code := Execute(t.Context(), strings.Fields(line), cli.Stdio{Out: fullDisk{}, Err: &errs, Env: env}, cli.Assets{})
		if code == cli.ExitOK || !strings.Contains(errs.String(), syscall.ENOSPC.Error()) {
			t.Errorf("%s: exit code %d: %s", line, code, &errs)
		}
	}
}
