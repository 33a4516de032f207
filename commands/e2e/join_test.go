//go:build linux

package e2e

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/archive/files/torrent/torrenttest"
	"signalbox/transport/torrent/torrenthttp/clienttest"
)

// TestJourneyOfACopy follows the first guide of the archive: serve, one line on each of two machines, and one policy.
func TestJourneyOfACopy(t *testing.T) {
	t.Parallel()
	server := newProcess(t, buildBinary(t))
	server.args, server.scheme = []string{"--server-tls", "internal"}, "https"
	server.start()
	write := func(path, text string) {
		testkit.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		testkit.NoError(t, os.WriteFile(path, []byte(text), 0o755))
	}
	// launch runs a line on the machine whose home is given, at a terminal. What it prints is in the file that it returns.
	launch := func(home, line, typed string) (*exec.Cmd, string) {
		out, err := os.CreateTemp(home, "output")
		testkit.NoError(t, err)
		defer out.Close()
		cmd := exec.Command("/bin/sh", "-c", "exec "+line)
		cmd.Env = []string{"HOME=" + home, "PATH=" + home + "/bin:" + filepath.Dir(server.binary)}
		cmd.Stdin, cmd.Stdout, cmd.Stderr = terminalWith(t, typed), out, out
		testkit.NoError(t, cmd.Start())
		t.Cleanup(func() {
			_ = cmd.Process.Kill()
			_ = cmd.Wait()
			if text, _ := os.ReadFile(out.Name()); t.Failed() {
				t.Logf("%s\n%s", line, text)
			}
		})
		return cmd, out.Name()
	}
	await := func(file, pattern string) (found []string) {
		t.Helper()
		testkit.Eventually(t, pattern, func() bool {
			text, _ := os.ReadFile(file)
			found = regexp.MustCompile(pattern).FindStringSubmatch(string(text))
			return found != nil
		})
		return found
	}
	admin := func(line, typed, pattern string) []string {
		t.Helper()
		cmd, out := launch(server.dir, line+" --data-dir "+server.dir, typed)
		testkit.NoError(t, cmd.Wait())
		return await(out, pattern)
	}
	lines := admin("signalbox daemons invite box nas", "", `(signalbox daemon join .*)\nOn nas:\n(.*)\n.*token that all daemons share`)

	// The seedbox has qBittorrent on a port of its own, and no systemd.
	box, film := appliancetest.ShortDir(t), bytes.Repeat([]byte("two hours of song "), 5000)
	client := clienttest.Mock(t, "qbittorrent 4.5.2", clienttest.Options{})
	write(filepath.Join(client.Downloads, "concert.mkv"), string(film))
	late := time.Date(2040, 6, 1, 8, 0, 0, 0, time.UTC) // beyond 32 bits of seconds
	testkit.NoError(t, os.Chtimes(filepath.Join(client.Downloads, "concert.mkv"), late, late))
	client.Seed(t, clienttest.Untracked(torrenttest.Options{Version: torrenttest.V1, Name: "concert.mkv", Single: true},
		[]torrenttest.Entry{{Data: film}}), clienttest.Torrent{})
	write(box+"/.config/qBittorrent/qBittorrent.conf", "[Preferences]\nWebUI\\Port="+client.URL[strings.LastIndexByte(client.URL, ':')+1:]+"\n")
	_, out := launch(box, lines[1]+" --listen off", "\n"+client.Username+"\n"+client.Password+"\n\n")
	await(out, `(?s)token that all its daemons share.*found qBittorrent 4\.5\.2.*ok +control +wss:.*connected`)

	// The NAS has a plain directory. The test plays systemd's part: it starts what the enabled unit names.
	nas := appliancetest.ShortDir(t)
	testkit.NoError(t, os.Mkdir(nas+"/my media", 0o755))
	write(nas+"/bin/systemctl", "#!/bin/sh\necho \"$@\" >>\"$HOME/calls\"\n")
	joining, out := launch(nas, lines[2]+" --listen 127.0.0.1:0 --content ~/'my media'", "\n")
	launch(nas, await(await(nas+"/calls", `enable --now (.*)\n`)[1], `ExecStart=(.*)`)[1], "")
	testkit.NoError(t, joining.Wait())
	await(out, `daemon nas is connected, and runs as the service signalbox-daemon-nas\.service`)

	admin("signalbox policies create two --from box --all --keep-free 1KiB --enable", "y\n",
		`(?s)created route auto-box-to-nas, which is ready.*concert\.mkv .*due +transfer box → nas.*policy two is enabled`)
	testkit.Eventually(t, "the copy", func() bool {
		copied, _ := os.ReadFile(nas + "/my media/concert.mkv")
		return bytes.Equal(copied, film)
	})
	original := testkit.Must(os.Stat(filepath.Join(client.Downloads, "concert.mkv"))).ModTime()
	if copied := testkit.Must(os.Stat(nas + "/my media/concert.mkv")).ModTime(); !copied.Equal(original) {
		t.Errorf("the copy is of %v, the original of %v", copied, original)
	}
	admin("signalbox policies routes two", "", `^route auto-box-to-nas is ready`)
}

// terminalWith is a terminal at which the text has been typed.
func terminalWith(t *testing.T, typed string) *os.File {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatalf("open a terminal: %v", err)
		}
	}
	keys, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	t.Cleanup(func() { keys.Close() })
	must(unix.IoctlSetPointerInt(int(keys.Fd()), unix.TIOCSPTLCK, 0))
	n, err := unix.IoctlGetUint32(int(keys.Fd()), unix.TIOCGPTN)
	must(err)
	terminal, err := os.OpenFile(fmt.Sprint("/dev/pts/", n), os.O_RDWR|unix.O_NOCTTY, 0)
	must(err)
	t.Cleanup(func() { terminal.Close() })
	_, err = keys.WriteString(typed)
	must(err)
	return terminal
}
