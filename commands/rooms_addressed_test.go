package commands

import (
	"os"
	"path/filepath"
	"testing"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestHeard(t *testing.T) {
	t.Parallel()
	for want, s := range map[string]shape.AddressedAgent{
		"no_session": {Status: "no_session"}, "listening on 1 connection": {Status: "no_session", Covering: 1},
		"listening on 3 connections": {Status: "no_session", Covering: 3}, "live": {Status: "live", Covering: 1}, "disconnected": {Status: "disconnected"},
	} {
		if got := heardText(s); got != want {
			t.Errorf("%+v: %q, want %q", s, got, want)
		}
	}
}

func TestTheFileOfARegistrationKeyIsItsOwners(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "registration.key")
	opts, _, talk := newRun(t).options("", false)
	if got := execute(t.Context(), opts, []string{"roomagents", "keys", "mint", "--out", path}); got != cli.ExitOK {
		t.Fatalf("exit code %d: %s", got, talk)
	}
	info, err := os.Stat(path)
	if err != nil || info.Mode().Perm() != 0o600 || info.Size() == 0 {
		t.Errorf("%v, %v", info, err)
	}
}
