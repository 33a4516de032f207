package daemonconfig_test

import (
	"strings"
	"testing"

	"signalbox/appliance/daemonconfig"
)

func TestSSHKeys(t *testing.T) {
	t.Parallel()
	parse := func(keys ...daemonconfig.SSHKey) (*daemonconfig.Config, error) {
		return daemonconfig.Parse(daemonconfig.Render(daemonconfig.Example{Control: "wss://box.example/daemon/v2", ClientID: "0b5e7a4e-3c0f-4d8e-9a51-6f0c2d1e8b77",
			Name: "nas", Role: "target", DataDir: "/d", TokenFile: "/t", SSHKeys: keys,
			Roots: []daemonconfig.Root{{ID: "c", Kind: daemonconfig.Content, Path: "/c"}, {ID: "r", Kind: daemonconfig.Receive, Path: "/r"}}}), "daemon.toml", "/etc")
	}
	good := daemonconfig.SSHKey{Name: "box", File: "a key", Outbox: "/home/me/.out"}
	if c, err := parse(good); err != nil || c.SSHKeys[0] != (daemonconfig.SSHKey{Name: "box", File: "/etc/a key", Outbox: good.Outbox}) {
		t.Fatalf("%+v, %v", c, err)
	}
	refused := func(says string, k daemonconfig.SSHKey) {
		if _, err := parse(good, k); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%+v: %v", k, err)
		}
	}
	refused("name is taken", good)
	refused("name must be", daemonconfig.SSHKey{Name: "../x", File: "/k"})
	refused("file: must be set", daemonconfig.SSHKey{Name: "x"})
	for _, path := range []string{"--delete", "/a b", "/a;b", "/$(x)", "/a*", "~/out", ":module", "/a\n"} {
		refused("outbox: must be", daemonconfig.SSHKey{Name: "x", File: "/k", Outbox: path})
	}
}
