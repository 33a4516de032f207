//go:build interop

package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/transport/rsync/rsynctest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// seeder is a machine in a namespace of its own, with a real torrent client and a daemon.
type seeder struct {
	*daemonProcess
	at      *host
	client  *clienttest.Program
	earlier int64 // bytes that its dead daemons have read
}

// torrentWorld is a server, a source and a target that have nothing in common but a lossy network.
type torrentWorld struct {
	*netLoop
	source, target *seeder
}

// newTorrentWorld starts the server; the machines follow by seeder.
func newTorrentWorld(t *testing.T, binary string) *torrentWorld {
	l := &netLoop{net: newNetwork(t, weather{loss: 0.01, twice: 0.01, delay: time.Millisecond}, 43)}
	l.controlHost = l.net.add("control", controlAddress, binary)
	l.nasAt, l.vaultAt = l.net.add("nas", "10.77.1.1", binary), l.net.add("vault", "10.77.2.1", binary)
	l.archiveLoop = &archiveLoop{t: t, control: newProcess(t, l.controlHost.program)}
	l.control.listen = controlAddress + ":7700"
	l.control.args = []string{"--server-behind-proxy", "--archive-reconnect-initial=100ms", "--archive-reconnect-cap=1s", "--archive-command-retry=2s",
		"--archive-command-attempts=100"}
	l.control.start()
	return &torrentWorld{netLoop: l}
}

// seeder starts a client, and a daemon that `daemon init` has set up for it.
func (w *torrentWorld) seeder(name string, at *host, kind string, flags ...string) *seeder {
	t := w.net.t
	control := &process{t: t, binary: at.program, dir: w.control.dir, url: w.control.baseURL()}
	s := &seeder{daemonProcess: bareMachine(t, control, name), at: at}
	s.client = clienttest.Real(t, kind, clienttest.Options{Downloads: s.path("content", ""), Prefix: []string{w.net.ip, "netns", "exec", at.name}, Forward: at.forward})
	password := filepath.Join(s.dir, "password")
	w.must(os.WriteFile(password, []byte(s.client.Password), 0o600))
	s.setUp(control, nil, append(flags, "--allow-plain", "--"+kind, s.client.URL, "--client-user", s.client.Username, "--client-password-file", password)...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s: %s", name, s.tail())
		}
	})
	s.start()
	return s
}

func (w *torrentWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// run is the command line at the server.
func (w *torrentWorld) run(out any, args ...string) error {
	text, err := w.control.cli(args...)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return fmt.Errorf("signalbox %s: %w\n%s%s", strings.Join(args, " "), err, text, exit.Stderr)
	}
	if err != nil || out == nil {
		return err
	}
	return json.Unmarshal(text, out)
}

// mount shows the source's outbox in another mount, as an export would: nothing can be linked from there.
func (w *torrentWorld) mount() string {
	dir := w.t.TempDir()
	w.must(unix.Mount(w.source.path("outbox", ""), dir, "", unix.MS_BIND, ""))
	w.t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

// sshd lets the target's key read the source's outbox, by the line that `daemon check` prints, and returns the route's flags.
func (w *torrentWorld) sshd() []string {
	server := rsynctest.Serve(w.t, w.source.at.listen(22))
	out, err := exec.Command(w.target.binary, "daemon", "check", "--config", w.target.config).CombinedOutput()
	_, line, found := strings.Cut(string(out), "for OUTBOX: ")
	if err != nil || !found {
		w.t.Fatalf("daemon check: %v\n%s", err, out)
	}
	line, _, _ = strings.Cut(line, "\n")
	server.Authorize(strings.Replace(line, "OUTBOX", w.source.path("outbox", ""), 1))
	return []string{"--ssh", server.Login.GetUser() + "@" + server.Login.GetHost(), "--ssh-host-key", server.HostKeyFile}
}

// read is what the machine's daemons and their ended children have read so far, from files, pipes and sockets.
func (s *seeder) read() (n int64) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", s.cmd.Process.Pid))
	if err == nil {
		_, err = fmt.Sscanf(string(text), "rchar: %d", &n)
	}
	if err != nil {
		s.t.Fatal(err)
	}
	return s.earlier + n
}

// crash is kill -9 and a new start.
func (s *seeder) crash() {
	s.earlier = s.read()
	s.kill(0)
	s.start()
}

// measure sums the sizes of the files below a directory, and the space that they take.
func measure(dir string) (size, space int64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			size, space = size+info.Size(), space+info.Sys().(*syscall.Stat_t).Blocks*512
		}
		return nil
	})
	return size, space
}

// fillsHoles reports a client whose check does that: qBittorrent maps files, and a tmpfs gives a page to each hole that is read so.
func fillsHoles(s *seeder) bool {
	var st unix.Statfs_t
	return s.client.Kind == clienttest.QBittorrent && unix.Statfs(s.dir, &st) == nil && st.Type == unix.TMPFS_MAGIC
}

// punchHoles makes holes where the file has blocks of zeros. Its time stays.
func punchHoles(name string, content []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	before, err := f.Stat()
	zeros := make([]byte, 64<<10)
	for at := 0; at < len(content) && err == nil; at += len(zeros) {
		if bytes.HasPrefix(content[at:], zeros) {
			err = unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, int64(at), int64(len(zeros)))
		}
	}
	if err != nil {
		return err
	}
	return os.Chtimes(name, time.Time{}, before.ModTime())
}
