//go:build interop

package commands

import (
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/appliance/daemonconfig"
	"signalbox/transport/rsync/rsynctest"
)

// TestInteropSSHRoute runs testdata/ssh: attic can reach nas by a real sshd, and by the relay. `sshd env` sets $SSH and
// $HOST_KEY. `sshd authorize` takes the line that the last command printed, and `sshd cut BYTES` breaks a connection off;
// with `for-good` it takes the key away too.
func TestInteropSSHRoute(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, commands := rsynctest.Serve(t, l), scriptCommands()
	var forGood atomic.Bool
	server.AtLimit = func() {
		if forGood.Load() {
			server.Authorize("")
		}
	}
	commands["sshd"] = func(ts *testscript.TestScript, _ bool, args []string) {
		switch args[0] {
		case "env":
			ts.Setenv("SSH", server.Login.GetUser()+"@"+l.Addr().String())
			ts.Setenv("HOST_KEY", server.HostKeyFile)
		case "authorize":
			_, line, _ := strings.Cut(ts.ReadFile("stdout"), "for OUTBOX: ")
			line, _, _ = strings.Cut(line, "\n")
			server.Authorize(strings.Replace(line, "OUTBOX", ts.Getenv("NAS")+"/outbox", 1))
		case "cut":
			n, err := strconv.ParseInt(args[1], 10, 64)
			ts.Check(err)
			forGood.Store(len(args) > 2)
			server.Limit.Store(server.Sent.Load() + n)
		case "was-cut":
			if server.Limit.Load() != 0 {
				ts.Fatalf("only %d bytes went through sshd", server.Sent.Load())
			}
		}
	}
	commands["key"] = func(ts *testscript.TestScript, _ bool, args []string) {
		ts.Check(os.Symlink(ts.MkAbs(args[0]), ts.Getenv("ATTIC")+"/key"))
	}
	runArchiveScripts(t, "testdata/ssh", commands, func(nas, attic *appliancetest.Machine) {
		nas.Put(appliancetest.ContentRoot, "big/-e $(id).bin", torrenttest.Bytes(1, 3<<20))
		nas.Put(appliancetest.ContentRoot, "both/film", torrenttest.Bytes(2, 6<<20))
		attic.Config.Shared, attic.Config.SSHKeys = nil, []daemonconfig.SSHKey{{Name: "nas", File: attic.Path("key", "")}}
		nas.Config.Listen.Address, attic.Config.Listen.Address = "off", "off"
	})
}
