package archive

import (
	"strings"
	"testing"
)

func TestServiceUnitQuotesPaths(t *testing.T) {
	t.Parallel()
	unit := serviceUnit("/opt/my bin/signalbox", `/home/a/50% "$x"/daemon.toml`, "--user")
	for _, want := range []string{`ExecStart="/opt/my bin/signalbox" daemon run --config "/home/a/50%% \"$$x\"/daemon.toml"`, "WantedBy=default.target"} {
		if !strings.Contains(unit, want+"\n") {
			t.Errorf("%s is not in\n%s", want, unit)
		}
	}
}
