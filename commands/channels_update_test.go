package commands

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

// expecting runs command lines against a server and checks their exit codes and output. It returns stdout.
func expecting(t *testing.T, s *appliancetest.Server) func(code int, says, line string) string {
	return func(code int, says, line string) string {
		t.Helper()
		var out, errs strings.Builder
		stdio := cli.Stdio{In: strings.NewReader("from stdin\n"), Out: &out, Err: &errs, Env: []string{"SIGNALBOX_DATA_DIR=" + s.Config.DataDir}}
		got := Execute(t.Context(), strings.Fields(line), stdio, cli.Assets{})
		if got != code || !strings.Contains(out.String()+errs.String(), says) {
			t.Fatalf("%s: exit code %d, want %d and %q:\n%s%s", line, got, code, says, &out, &errs)
		}
		return out.String()
	}
}

func TestChannelUpdateKeepsTheCAOfItsHost(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(receiver.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: receiver.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	run := expecting(t, appliancetest.Start(t))
	const update = "notifications channels update ops "
	first := run(cli.ExitOK, "whsec_", "notifications channels create ops --kind webhook --url "+receiver.URL+"/typo --ca-file "+ca)

	if second := run(cli.ExitOK, "whsec_", update+"--url "+receiver.URL+"/hook"); second == first {
		t.Error("a URL without --secret-file must still print a new signing secret")
	}
	run(cli.ExitOK, "", "notifications test ops")

	run(cli.ExitOK, "removed: ca", update+"--ca-file=")
	run(cli.ExitFailed, "certificate", "notifications test ops")
	if out := run(cli.ExitOK, "changed", update+"--ca-file "+ca); strings.Contains(out, "whsec_") {
		t.Error("a new CA has replaced the signing secret")
	}
	run(cli.ExitOK, "", "notifications test ops")

	run(cli.ExitOK, "removed: ca", update+"--url https://other.test/hook")
}

func TestChannelUpdateKeepsAPasswordForItsServerOnly(t *testing.T) {
	t.Parallel()
	run := expecting(t, appliancetest.Start(t))
	const update = "notifications channels update mail "
	run(cli.ExitOK, "created", "notifications channels create mail --kind email --host a.test --username bot --password-file - --from bot@a.test --to ops@a.test")

	run(cli.ExitOK, "(ops@a.test through a.test:587)", update+"--password-file -")
	run(cli.ExitOK, "(dev@a.test through a.test:587)", update+"--to dev@a.test")
	for _, change := range []string{"--host b.test", "--port 2525", "--security tls"} {
		run(cli.ExitUsage, "must be given again", update+change)
	}
	run(cli.ExitOK, "(dev@a.test through b.test:465)", update+"--host b.test --security tls --password-file -")

	// A whole description gives what it always gave: defaults, and no login.
	run(cli.ExitOK, "removed: username, password", update+"--host c.test --from bot@a.test --to ops@a.test")
	run(cli.ExitOK, "ops@a.test through c.test:587", "notifications channels list")
}

func TestChannelUpdateKeepsTheOwnersSettingsFromOthers(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	run := expecting(t, s)
	key := strings.TrimSpace(run(cli.ExitOK, "", "apikeys create team --project default --role admin --scope notifications:write --scope projects:read"))
	asTeam := " --project default --server " + s.URL() + " --api-key " + key
	owner := func() string { return s.Text(`SELECT settings_by FROM notification_channels`) }
	const whole = " --host a.test --from bot@a.test --to ops@a.test"
	run(cli.ExitOK, "created", "notifications channels create mail --kind email --username bot --password-file -"+whole)

	run(cli.ExitAuth, "somebody else entered", "notifications channels update mail --to dev@a.test"+asTeam)
	run(cli.ExitOK, "changed", "notifications channels update mail"+whole+asTeam)
	run(cli.ExitOK, "changed", "notifications channels update mail --to dev@a.test"+asTeam)

	// An admin's mail server would carry password resets.
	team := owner()
	run(cli.ExitOK, "changed", "notifications channels update mail --to all@a.test")
	if owner() != team || team == "local" {
		t.Errorf("the owner was %s and is %s", team, owner())
	}
}
