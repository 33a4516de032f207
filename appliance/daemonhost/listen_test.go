//go:build linux

package daemonhost

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/daemonconfig"
)

func TestReachableAddresses(t *testing.T) {
	var own []net.Addr
	for _, text := range []string{"127.0.0.1/8", "::1/128", "fe80::1/64", "2001:db8::5/64", "169.254.3.4/16", "192.168.1.9/24", "100.64.0.7/32"} {
		ip, network, _ := net.ParseCIDR(text)
		own = append(own, &net.IPNet{IP: ip, Mask: network.Mask})
	}
	if got := reachable(own, 7701); !slices.Equal(got, []string{"100.64.0.7:7701", "192.168.1.9:7701", "[2001:db8::5]:7701"}) {
		t.Error(got)
	}
	if got := reachable(own[:3], 7701); !slices.Equal(got, []string{"127.0.0.1:7701"}) {
		t.Errorf("without a network: %v", got)
	}
}

func TestCheckTriesThePort(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	c := &daemonconfig.Config{DataDir: t.TempDir(), Listen: daemonconfig.Listen{Address: taken.Addr().String()}}
	if _, err := inspectListen(c); err == nil || !strings.Contains(err.Error(), "listen.address") {
		t.Errorf("a port that is taken: %v", err)
	}
	c.Listen = daemonconfig.Listen{Address: "127.0.0.1:0", Advertise: []string{"nas.example.org:7701"}}
	if text, err := inspectListen(c); err != nil || !strings.Contains(text, "nas.example.org:7701") {
		t.Errorf("%s, %v", text, err)
	}
}

func TestKeyStaysUnlessItIsUnfit(t *testing.T) {
	h := &Host{o: Options{Config: &daemonconfig.Config{DataDir: t.TempDir()}}}
	path := filepath.Join(h.o.Config.DataDir, KeyFile)
	key := func() string {
		t.Helper()
		k, err := h.ownKey()
		if err != nil {
			t.Fatal(err)
		}
		return publicText(k)
	}
	for name, spoil := range map[string]func() error{
		"gone":           func() error { return os.Remove(path) },
		"cut short":      func() error { return os.Truncate(path, 40) },
		"open to others": func() error { return os.Chmod(path, 0o644) },
	} {
		before := key()
		if key() != before {
			t.Fatal("the key does not stay")
		}
		if err := spoil(); err != nil {
			t.Fatal(err)
		}
		if _, err := inspectKey(h.o.Config.DataDir); err != nil || key() == before {
			t.Errorf("%s: the key is as before, or daemon check fails: %v", name, err)
		}
	}
}
