package commands

import (
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestReplacingABrokerThatHasWorkedIsAnnounced(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.ListenToCelery()
	env := []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}
	other := " --url redis+socket://" + s.Config.DataDir + "/staging.sock"
	for _, c := range []struct {
		terminal    bool
		args        string
		warns, asks bool
	}{
		{true, "--key-prefix shop:", false, false},
		{true, "--engine rq" + other, false, false},
		{true, other, true, true},
		{false, other, true, false},
		{true, other, false, false},
	} {
		_, said := typeIn(t, c.terminal, env, "brokers set "+c.args)
		if strings.Contains(said, "warning: this replaces") != c.warns || strings.Contains(said, "Stop reading") != c.asks {
			t.Errorf("%+v: %s", c, said)
		}
	}
}
