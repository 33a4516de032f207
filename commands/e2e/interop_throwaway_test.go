//go:build interop

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// throwaway is a copy of this Debian in memory, with a systemd, processes and a loopback of its own and no other network.
// What is installed in it ends with the test.
type throwaway struct {
	t   *testing.T
	pid int // of its systemd, as this process sees it
}

var throwawayEnv = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root", "LANG=C.UTF-8", "DEBIAN_FRONTEND=noninteractive"}

// needThrowaway ends the test when this machine cannot make one; in CI that is a failure.
func needThrowaway(t *testing.T) {
	t.Helper()
	if os.Geteuid() == 0 && exists("/etc/debian_version") && exists("/lib/systemd/systemd") && ownCgroup() != "" {
		return
	}
	const why = "this needs root on a Debian with systemd installed, and a cgroup2 file system that may be written"
	if os.Getenv("CI") == "true" {
		t.Fatal(why)
	}
	t.Skip(why)
}

// ownCgroup is the directory of this process's group, "" if no group can be made below it.
func ownCgroup() string {
	mounts, _ := os.ReadFile("/proc/self/mounts")
	groups, _ := os.ReadFile("/proc/self/cgroup")
	mount := regexp.MustCompile(`(?m)^\S+ (\S+) cgroup2 `).FindSubmatch(mounts)
	group := regexp.MustCompile(`(?m)^0::(.*)`).FindSubmatch(groups)
	if mount == nil || group == nil {
		return ""
	}
	dir := filepath.Join(string(mount[1]), string(group[1]))
	if unix.Access(dir, unix.W_OK) != nil {
		return ""
	}
	return dir
}

// newCgroup makes a group below this process's, which is all that the throw-away systemd gets to see and manage.
func newCgroup(t *testing.T) *os.File {
	t.Helper()
	dir, err := os.MkdirTemp(ownCgroup(), "signalbox-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		var groups []string
		_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.IsDir() {
				groups = append(groups, path)
			}
			return nil
		})
		for _, group := range slices.Backward(groups) {
			_ = syscall.Rmdir(group) // an empty group that stays does no harm
		}
	})
	group, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { group.Close() })
	return group
}

// newThrowaway boots one that has the directory given as /mnt.
func newThrowaway(t *testing.T, given string) *throwaway {
	t.Helper()
	var output bytes.Buffer
	cmd := exec.Command("sh", "testdata/interop/throwaway.sh", t.TempDir(), given)
	cmd.Env, cmd.Stdout, cmd.Stderr = throwawayEnv, &output, &output
	cmd.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(newCgroup(t).Fd()), Setsid: true, Pdeathsig: syscall.SIGKILL,
		Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC | unix.CLONE_NEWCGROUP}
	started, ended := make(chan error), make(chan struct{})
	go func() {
		defer close(ended)
		runtime.LockOSThread() // Pdeathsig comes when the thread ends that started the process
		defer runtime.UnlockOSThread()
		started <- cmd.Start()
		_ = cmd.Wait()
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	r := &throwaway{t: t, pid: cmd.Process.Pid}
	t.Cleanup(func() {
		if t.Failed() {
			log, _ := os.ReadFile(r.path("/run/services.log"))
			t.Logf("log of the services:\n%s", tail(log, 6000))
		}
		_ = cmd.Process.Kill() // the kernel ends all other processes of the namespace with it
		<-ended
	})

	// No command may enter before the script has left the machine's own root.
	for deadline := time.Now().Add(patience); !exists(r.path("/run/entered")) || !exists(r.path("/run/systemd/private")); pause(t.Context()) {
		select {
		case <-ended:
			t.Fatalf("the throw-away root did not boot: %v\n%s", cmd.ProcessState, &output)
		default:
		}
		if time.Now().After(deadline) {
			t.Fatal("systemd does not listen in the throw-away root")
		}
	}
	r.sh("systemctl is-system-running --wait || systemctl is-active multi-user.target")
	return r
}

// path is where this process finds a file of the root.
func (r *throwaway) path(name string) string { return fmt.Sprintf("/proc/%d/root%s", r.pid, name) }

// sh runs a script as root, with no input. It must succeed and print each of the texts.
func (r *throwaway) sh(script string, texts ...string) string {
	r.t.Helper()
	out, err := runProgram(context.Background(), throwawayEnv, "nsenter", "--target", strconv.Itoa(r.pid),
		"--mount", "--pid", "--net", "--uts", "--ipc", "timeout", "280", "sh", "-euc", "test -e /run/entered\n"+script)
	if err != nil {
		r.t.Fatalf("%s\n%v\n%s", script, err, tail(out, 6000))
	}
	for _, text := range texts {
		if !bytes.Contains(out, []byte(text)) {
			r.t.Fatalf("%s\ndoes not print %q:\n%s", script, text, tail(out, 6000))
		}
	}
	return strings.TrimSpace(string(out))
}

// same fails the test unless the script prints what it is expected to, and nothing else.
func (r *throwaway) same(script, want string) {
	r.t.Helper()
	if got := r.sh(script); got != want {
		r.t.Fatalf("%s\nprints\n%s\nwant\n%s", script, got, want)
	}
}
