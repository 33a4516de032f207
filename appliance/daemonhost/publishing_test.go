//go:build linux

package daemonhost

import (
	"os"
	"strings"
	"testing"

	"signalbox/appliance/archive/files/beneath/beneathtest"
	"signalbox/appliance/daemonconfig"
)

func TestPublishingFollowsTheConfiguration(t *testing.T) {
	p, err := publishing(daemonconfig.Default().Publish)
	if err != nil || p.FileMode != 0 || p.DirectoryMode != 0 || p.FixedGroup || int(p.Gids[0]) != os.Getegid() {
		t.Errorf("by default: %v, %v", p, err)
	}
	p, err = publishing(daemonconfig.Publish{FileMode: "0640", DirectoryMode: "0750", Group: "4711"})
	if err != nil || p.FileMode != 0o640 || p.DirectoryMode != 0o750 || !p.FixedGroup || p.Gids[0] != 4711 {
		t.Errorf("configured: %v, %v", p, err)
	}
}

func TestAFullLibraryCannotStart(t *testing.T) {
	const size = 64 << 10
	h := &Host{o: Options{Config: daemonconfig.Default()}}
	library := beneathtest.Tmpfs(t, size)
	h.o.Config.Backend.LibraryDir = library
	if why := h.cannotStart(); why != "" {
		t.Errorf("empty: %s", why)
	}
	if err := os.WriteFile(library+"/f", make([]byte, size), 0o600); err != nil {
		t.Fatal(err)
	}
	if why := h.cannotStart(); !strings.Contains(why, "is full") {
		t.Errorf("full: %q", why)
	}
}
