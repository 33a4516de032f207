package archivejoin_test

import (
	"slices"
	"testing"

	"signalbox/transport/archivejoin"
)

func TestTheServersOwnMachineNeedsNoLookup(t *testing.T) {
	link := archivejoin.Link{Server: "https://desk.invalid:7700/box", CA: "pin"}
	const loopback = "https://127.0.0.1:7700/box"
	if got := link.ServersFrom("Desk.invalid"); !slices.Equal(got, []string{loopback, link.Server}) {
		t.Errorf("the server's machine tries %q", got)
	}
	if got := link.LoopbackServers("desk.invalid"); !slices.Contains(got, loopback) {
		t.Errorf("a daemon that has joined by loopback cannot join again: %q", got)
	}
	if got := link.ServersFrom("nas.invalid"); !slices.Equal(got, link.Servers()) {
		t.Errorf("another machine tries %q", got)
	}
	link.CA = ""
	if got := link.ServersFrom("desk.invalid"); !slices.Equal(got, link.Servers()) {
		t.Errorf("without a pin, it tries %q", got)
	}
}
