package rsync

import (
	"os/exec"
	"strings"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// TestExplain has the complaints that the tests with a real sshd cannot bring about.
func TestExplain(t *testing.T) {
	t.Parallel()
	const closing = "\nrsync error: unexplained error (code 255) at io.c(232) [Receiver=3.2.7]\n"
	for _, c := range [][3]string{
		{"ssh: connect to host nas port 22: Connection refused\r", "UNAVAILABLE", "cannot reach an ssh server at nas:22"},
		{"ssh: Could not resolve hostname nas: Name or service not known", "UNAVAILABLE", "check the name"},
		{"bash: line 1: rsync: command not found", "UNSUPPORTED", "install rsync"},
		{`rsync: [receiver] write failed on "/in/jobs/j/payload/1": No space left on device (28)`, "NO_SPACE", "free some space"},
		{`rsync: [receiver] write failed on "/in/jobs/j/payload/1": Input/output error (5)`, "WRITE_ERROR", "check its disk"},
		{`rsync: [receiver] close failed on "/in/jobs/j/payload/1": Stale file handle (116)`, "WRITE_ERROR", "check its disk"},
		{`rsync: [sender] read errors mapping "/out/jobs/j/payload/1": Input/output error (5)`, "READ_ERROR", "nas:22 cannot read"},
		{`rsync: [sender] change_dir "/out/jobs/j" failed: Permission denied (13)`, "PERMISSION_DENIED", "me may not read"},
		{"Welcome!\nConnection closed by 10.0.0.1 port 22", "TRANSFER_INTERRUPTED", "(Connection closed by"},
		{"Welcome!\n" + loggedIn + "\nYou have mail.\nrsync: [sender] write error: Broken pipe (32)", "TRANSFER_INTERRUPTED", "Broken pipe"},
		{"Timeout, \x1b[2Jserver nas not responding.", "TRANSFER_INTERRUPTED", "(Timeout, [2Jserver nas not responding.)"},
	} {
		d := backend.Detail(explain(&pb.RsyncEndpoint{Host: "nas", User: "me"}, Key{}, c[0]+closing, &exec.ExitError{}))
		if d.Code.String() != "ERROR_CODE_"+c[1] || !strings.Contains(d.Message, c[2]) {
			t.Errorf("%q: %v: %s", c[0], d.Code, d.Message)
		}
	}
}
