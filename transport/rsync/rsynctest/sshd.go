// Package rsynctest has a real sshd for tests, with keys and a configuration of its own.
package rsynctest

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
)

// Server starts OpenSSH's sshd for each connection, as inetd does, and so sees every byte. It lets the present user in.
type Server struct {
	// Login is the way to it, without a key.
	Login *pb.RsyncEndpoint
	// HostKeyFile holds the public host key.
	HostKeyFile string
	// Sent counts the bytes to clients, Logins the connections.
	Sent, Logins atomic.Int64
	// When Sent passes a Limit other than 0, the connection stands still while AtLimit runs and then ends. That happens once.
	// Of the last 2 MiB before it, which is the window of ssh, any part may not reach rsync.
	Limit   atomic.Int64
	AtLimit func()

	t   testing.TB
	dir string
}

const config = `HostKey %[1]s/host
AuthorizedKeysFile %[1]s/authorized_keys
Banner %[1]s/banner
StrictModes no
UsePAM no
PermitUserRC no
AuthenticationMethods publickey
KexAlgorithms curve25519-sha256
DisableForwarding yes
`

// Serve serves on the listener until the test ends.
func Serve(t testing.TB, l net.Listener) *Server {
	t.Helper()
	s := &Server{t: t, dir: t.TempDir(), AtLimit: func() {}}
	sshd, err := exec.LookPath("/usr/sbin/sshd")
	if err != nil {
		t.Fatal("install openssh-server")
	}
	if os.Getuid() == 0 {
		s.check(os.MkdirAll("/run/sshd", 0o755)) // as its service would
	}
	me, err := user.Current()
	s.check(err)
	s.check(os.WriteFile(filepath.Join(s.dir, "config"), fmt.Appendf(nil, config, s.dir), 0o600))
	// Hosters greet like this, in words that must not be taken for the cause of a failure.
	s.check(os.WriteFile(filepath.Join(s.dir, "banner"), []byte("Welcome!\nNo space left on device? Ask for a larger plan.\n"), 0o600))
	s.HostKeyFile = filepath.Join(s.dir, "host.pub")
	at := l.Addr().(*net.TCPAddr)
	s.Login = &pb.RsyncEndpoint{Host: at.IP.String(), Port: uint32(at.Port), User: me.Username, HostKey: NewKey(t, filepath.Join(s.dir, "host"))}
	var group sync.WaitGroup
	group.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			s.Logins.Add(1)
			group.Go(func() { s.session(sshd, conn) })
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		group.Wait()
	})
	return s
}

func (s *Server) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// NewKey makes a key in the file and returns its public half.
func NewKey(t testing.TB, file string) string {
	t.Helper()
	if out, err := exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", file).CombinedOutput(); err != nil {
		t.Fatalf("ssh-keygen: %v: %s", err, out)
	}
	public, err := os.ReadFile(file + ".pub")
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(public))
}

// Authorize makes the line the whole of authorized_keys.
func (s *Server) Authorize(line string) {
	s.t.Helper()
	s.check(os.WriteFile(filepath.Join(s.dir, "authorized_keys"), []byte(line+"\n"), 0o600))
}

func (s *Server) session(sshd string, conn net.Conn) {
	defer conn.Close()
	var said bytes.Buffer
	cmd := exec.CommandContext(s.t.Context(), sshd, "-i", "-e", "-f", filepath.Join(s.dir, "config"))
	cmd.Stderr = &said
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(in, conn)
		_ = in.Close()
	}()
	go func() {
		<-s.t.Context().Done()
		_ = conn.Close()
	}()
	for buf := make([]byte, 32<<10); ; {
		n, err := out.Read(buf)
		if err == nil {
			_, err = conn.Write(buf[:n])
		}
		if err != nil {
			break
		}
		if sent, limit := s.Sent.Add(int64(n)), s.Limit.Load(); limit != 0 && sent > limit && s.Limit.CompareAndSwap(limit, 0) {
			s.AtLimit()
			break
		}
	}
	_, _ = in.Close(), out.Close()
	_ = cmd.Wait()
	if s.t.Failed() {
		s.t.Logf("sshd: %s", said.String())
	}
}
