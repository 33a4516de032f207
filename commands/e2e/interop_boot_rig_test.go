//go:build interop

package e2e

import (
	"bufio"
	"crypto/sha256"
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/aptmirror"
	"signalbox/appliance/appliancetest/needs"
	"signalbox/appliance/appliancetest/sweep"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/appliancetest/usercache"
)

const (
	guestSuite    = "bookworm"
	guestPackages = "systemd-sysv,udev,dbus,libpam-systemd,kmod,adduser,linux-image-amd64,sudo,rsync,dosfstools,exfatprogs,e2fsprogs,procps"

	// The processor is emulated, and may be shared with other tests.
	guestPatience = 20 * time.Minute
	// guestWait is how long the guest may take to reach a state.
	guestWait = 6 * time.Minute
)

//go:embed testdata/boot/functions.sh
var guestFunctions string

// bootedGuest is a Debian in QEMU, without a network card. Each boot is a new process on the same disks.
type bootedGuest struct {
	t       *testing.T
	tree    string
	dir     string
	qemu    *exec.Cmd
	shell   net.Conn
	answers *bufio.Reader
	monitor net.Conn
	replies *json.Decoder
}

func needGuest(t *testing.T) {
	t.Helper()
	if !sweep.IsLong() {
		t.Skip("only with SIGNALBOX_LONG")
	}
	needs.Root(t)
	if runtime.GOARCH != "amd64" {
		t.Skip("the guest is an amd64")
	}
	for _, program := range []string{"qemu-system-x86_64", "debootstrap", "debugfs", "mkfs.vfat", "mkfs.exfat"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip("NOT TESTED: ", err)
		}
	}
}

func debianTree(t *testing.T) string {
	t.Helper()
	name := fmt.Sprintf("guest-%s-%.4x", guestSuite, sha256.Sum256([]byte(guestPackages)))
	dir, err := usercache.Dir(name, func(dir string) error {
		mirror, err := aptmirror.Find()
		if err != nil {
			return err
		}
		// In a mount namespace, so that an interrupted run leaves nothing mounted in the cache.
		onHost(t, "unshare", "--mount", "debootstrap", "--variant=minbase", "--include="+guestPackages, guestSuite, dir+"/tree", mirror)
		return nil
	})
	if errors.Is(err, aptmirror.ErrNone) {
		t.Skip("NOT TESTED: ", err)
	}
	testkit.NoError(t, err)
	return dir + "/tree"
}

// newBootedGuest starts a guest that has the files of given on its third disk.
func newBootedGuest(t *testing.T, given string) *bootedGuest {
	t.Helper()
	g := &bootedGuest{t: t, tree: debianTree(t), dir: t.TempDir()}
	onHost(t, "sh", "testdata/boot/disks.sh", g.tree, given, g.dir)
	t.Cleanup(g.pullThePlug)
	g.boot("utc")
	return g
}

// boot returns when systemd has started all that it will. The clock is "utc" or a date.
func (g *bootedGuest) boot(clock string) {
	g.t.Helper()
	shell, monitor := g.listen("shell"), g.listen("monitor")
	defer shell.Close()
	defer monitor.Close()
	args := []string{"-nodefaults", "-nic", "none", "-display", "none", "-no-reboot", "-smp", "1", "-m", "2G", "-rtc", "base=" + clock,
		"-kernel", g.tree + "/vmlinuz", "-initrd", g.tree + "/initrd.img", "-serial", "file:console",
		"-append", "root=/dev/vda rw console=ttyS0 quiet panic=-1 mitigations=off systemd.hostname=desk systemd.wants=shell.service",
		"-chardev", "socket,id=shell,path=shell", "-device", "virtio-serial", "-device", "virtserialport,chardev=shell,name=shell",
		"-qmp", "unix:monitor", "-device", "qemu-xhci", "-device", "virtio-rng"}
	for _, disk := range []string{"root", "home", "given"} {
		args = append(args, "-drive", "if=virtio,format=raw,file="+disk)
	}
	g.qemu = exec.Command("qemu-system-x86_64", args...)
	g.qemu.Dir, g.qemu.Stderr = g.dir, g.t.Output()
	g.qemu.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	testkit.NoError(g.t, g.qemu.Start())

	g.shell, g.monitor = g.accept(shell), g.accept(monitor)
	g.answers, g.replies = bufio.NewReader(g.shell), json.NewDecoder(g.monitor)
	g.ask("qmp_capabilities", "{}")
	g.answer()
	g.sh("systemctl is-system-running --wait || true")
}

func (g *bootedGuest) listen(name string) *net.UnixListener {
	g.t.Helper()
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(g.dir, name)})
	testkit.NoError(g.t, err)
	return listener
}

func (g *bootedGuest) accept(listener *net.UnixListener) net.Conn {
	g.t.Helper()
	testkit.NoError(g.t, listener.SetDeadline(time.Now().Add(time.Minute)))
	conn, err := listener.Accept()
	testkit.NoError(g.t, err)
	return conn
}

// pullThePlug loses all that the guest's kernel has not yet written to its disks.
func (g *bootedGuest) pullThePlug() {
	if g.qemu == nil {
		return
	}
	_ = g.qemu.Process.Kill() // it may have ended
	_ = g.qemu.Wait()
	for _, conn := range []net.Conn{g.shell, g.monitor} {
		if conn != nil {
			conn.Close()
		}
	}
	g.qemu = nil
}

func (g *bootedGuest) shutDown() {
	g.t.Helper()
	g.send("systemctl poweroff")
	_, err := io.Copy(io.Discard, g.answers)
	testkit.NoError(g.t, err)
	g.pullThePlug()
}

// ask sends a command to QEMU's monitor.
func (g *bootedGuest) ask(command, arguments string) {
	g.t.Helper()
	testkit.NoError(g.t, g.monitor.SetDeadline(time.Now().Add(guestPatience)))
	_, err := fmt.Fprintf(g.monitor, `{"execute": %q, "arguments": %s}`, command, arguments)
	testkit.NoError(g.t, err)
	for {
		var reply struct{ Return, Error json.RawMessage }
		testkit.NoError(g.t, g.replies.Decode(&reply))
		if reply.Error != nil {
			g.t.Fatalf("%s: %s", command, reply.Error)
		}
		if reply.Return != nil {
			return
		}
	}
}

// plugIn attaches the USB disk that is named after its file system, and waits for its device.
func (g *bootedGuest) plugIn(disk string) {
	g.t.Helper()
	g.ask("human-monitor-command", fmt.Sprintf(`{"command-line": "drive_add 0 if=none,format=raw,id=%[1]s,file=%[1]s"}`, disk))
	g.ask("device_add", fmt.Sprintf(`{"driver": "usb-storage", "id": "usb-%[1]s", "drive": "%[1]s"}`, disk))
	g.until("test -e /dev/disk/by-label/" + strings.ToUpper(disk))
}

// unplug takes a USB disk away, whether or not it is mounted.
func (g *bootedGuest) unplug(disk string) {
	g.t.Helper()
	g.ask("device_del", fmt.Sprintf(`{"id": "usb-%s"}`, disk))
	g.until("test ! -e /dev/disk/by-label/" + strings.ToUpper(disk))
}

func (g *bootedGuest) send(script string) {
	g.t.Helper()
	testkit.NoError(g.t, g.shell.SetDeadline(time.Now().Add(guestPatience)))
	_, err := fmt.Fprintln(g.shell, base64.StdEncoding.EncodeToString([]byte(script)))
	testkit.NoError(g.t, err)
}

func (g *bootedGuest) answer() (output string, ok bool) {
	g.t.Helper()
	testkit.NoError(g.t, g.shell.SetDeadline(time.Now().Add(guestPatience)))
	line, err := g.answers.ReadString('\n')
	if err != nil {
		console, _ := os.ReadFile(g.dir + "/console")
		g.t.Fatalf("the guest does not answer: %v\n%s", err, tail(console, 6000))
	}
	code, encoded, _ := strings.Cut(line, " ")
	out, err := base64.StdEncoding.DecodeString(encoded)
	testkit.NoError(g.t, err)
	return strings.TrimSpace(string(out)), code == "0"
}

// try runs a script as root, with the functions of testdata/boot/functions.sh.
func (g *bootedGuest) try(script string) (output string, ok bool) {
	g.t.Helper()
	g.send(guestFunctions + script)
	return g.answer()
}

// sh runs a script that must succeed and print each of the texts.
func (g *bootedGuest) sh(script string, texts ...string) string {
	g.t.Helper()
	out, ok := g.try(script)
	if !ok {
		g.fail("%s\nfails:\n%s", script, out)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			g.fail("%s\ndoes not print %q:\n%s", script, text, out)
		}
	}
	return out
}

// same fails the test unless the script prints what it is expected to, and nothing else.
func (g *bootedGuest) same(script, want string) {
	g.t.Helper()
	if got := g.sh(script); got != want {
		g.fail("%s\nprints\n%s\nwant\n%s", script, got, want)
	}
}

// until repeats a script until it succeeds.
func (g *bootedGuest) until(script string) (out string) {
	g.t.Helper()
	succeeds := func() (ok bool) {
		out, ok = g.try(script)
		return ok
	}
	if !testkit.Within(guestWait, succeeds) {
		g.fail("%s\nstill fails:\n%s", script, out)
	}
	return out
}

func (g *bootedGuest) fail(format string, args ...any) {
	g.t.Helper()
	g.t.Errorf(format, args...)
	state, _ := g.try("set +e; journalctl -b --no-pager -n 60 _COMM=signalbox + _COMM=systemd; signalbox status; signalbox folders list; signalbox jobs list")
	g.t.Fatalf("the guest's state:\n%s", state)
}
