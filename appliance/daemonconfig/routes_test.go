package daemonconfig_test

import (
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/daemonconfig"
)

func parse(e daemonconfig.Example) (*daemonconfig.Config, error) {
	return daemonconfig.Parse(daemonconfig.Render(e), "d.toml", "/etc")
}

func TestListen(t *testing.T) {
	for _, c := range []struct {
		address, advertise, refused string
	}{
		{address: "off"}, {address: ":7701", advertise: "nas.example.org:443"}, {address: "[::1]:0", advertise: "[2001:db8::1]:7701"},
		{address: "7701", refused: "listen.address"}, {address: ":70000", refused: "listen.address"}, {address: "tcp://nas:1", refused: "listen.address"},
		{address: "off", advertise: "nas:7701", refused: "listen.advertise"}, {advertise: "nas", refused: "listen.advertise"},
		{advertise: ":7701", refused: "listen.advertise"}, {advertise: "0.0.0.0:7701", refused: "listen.advertise"},
		{advertise: "nas:0", refused: "listen.advertise"},
	} {
		e := full()
		e.Listen = daemonconfig.Listen{Address: c.address, Advertise: strings.Fields(c.advertise)}
		got, err := parse(e)
		switch {
		case c.refused != "":
			if err == nil || !strings.Contains(err.Error(), c.refused) {
				t.Errorf("%+v: %v", c, err)
			}
		case err != nil || got.Listen.Address != c.address || !slices.Equal(got.Listen.Advertise, e.Listen.Advertise):
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}

func TestDefaultRoots(t *testing.T) {
	const in, out = "/srv/media/.archive-control/receive", "/srv/media/.archive-control/outbox"
	for role, want := range map[string][]string{"": {in, out}, "source": {out}, "target": {in}} {
		e := full()
		e.Role, e.Roots = role, e.Roots[:1]
		c, err := parse(e.WithDefaultRoots())
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, r := range c.Roots[1:] {
			got = append(got, r.Path)
		}
		if !slices.Equal(got, want) {
			t.Errorf("role %q: %v", role, got)
		}
	}
	if got := full().WithDefaultRoots().Roots; !slices.Equal(got, full().Roots) {
		t.Errorf("roots that were given: %v", got)
	}
	for _, path := range []string{"/srv/media/outbox", "/srv/media/.archive-control", "/srv/media/.archive-control/trash", in} {
		e := full()
		e.Roots[2].Path = path
		if _, err := parse(e); err == nil || !strings.Contains(err.Error(), "are nested") {
			t.Errorf("an outbox at %s: %v", path, err)
		}
	}
}
