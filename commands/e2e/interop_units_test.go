//go:build interop

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestInteropUnits has the server and two daemons do their work under strace, and holds each system call against the unit
// of deploy/. That also finds a call whose refusal the program would pass over.
func TestInteropUnits(t *testing.T) {
	t.Parallel()
	binary, traces := buildBinary(t), t.TempDir()
	traced := filepath.Join(traces, "signalbox")
	script := fmt.Sprintf(`#!/bin/sh
case "$1 $2" in serve*|"daemon run") exec strace -D -f -qq -s 0 -o %s/$1.$$ %s "$@";; esac
exec %[2]s "$@"
`, traces, binary)
	install := exec.Command("install", "/dev/stdin", traced) // written by this process it could be "text file busy"
	install.Stdin = strings.NewReader(script)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	moveAndRestore(t, traced)

	for command, name := range map[string]string{"serve": "signalbox.service", "daemon": "signalbox-daemon.service"} {
		u, seen := readUnit(t, name), map[string]bool{}
		files, _ := filepath.Glob(filepath.Join(traces, command+".*"))
		for _, file := range files {
			trace, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			for _, m := range tracedCall.FindAllStringSubmatch(string(trace), -1) {
				if by := u.forbids(m[1], m[2]); by != "" && !seen[by+m[1]] {
					t.Errorf("%s: %s forbids %s(%s", name, by, m[1], m[2])
					seen[by+m[1]] = true
				}
				seen[m[1]] = true
			}
		}
		if !seen["fdatasync"] || command == "daemon" && !seen["fchownat"] {
			t.Errorf("%s: the trace does not show the work: %v", name, seen)
		}
	}
}

var (
	tracedCall = regexp.MustCompile(`(?m)^\d+ +(\w+)\((.*)`)
	setIDMode  = regexp.MustCompile(`, 0[2-7][0-7]{3}\b`)
)

// moveAndRestore copies a set-group-ID directory to a daemon with publish.group, gives it up, restores it and makes a backup.
func moveAndRestore(t *testing.T, binary string) {
	a := &archiveLoop{t: t, control: newProcess(t, binary)}
	a.control.start()
	a.nas = newDaemonProcess(t, a.control, "nas", nil)
	a.vault = newDaemonProcess(t, a.control, "vault", a.nas)
	shows := a.nas.path("content", "shows")
	config, err := os.ReadFile(a.vault.config)
	config = bytes.Replace(config, []byte(`group = ""`), fmt.Appendf(nil, `group = "%d"`, os.Getgid()), 1)
	if err := errors.Join(err, os.WriteFile(a.vault.config, config, 0o600), os.Mkdir(shows, 0o775), os.Chmod(shows, 0o775|os.ModeSetgid),
		os.WriteFile(filepath.Join(shows, "one.mkv"), []byte("the first one"), 0o644)); err != nil {
		t.Fatal(err)
	}
	a.nas.start()
	a.vault.start()
	a.route()
	for _, line := range []string{
		"jobs transfer nas shows vault --copy --keep-free 1KiB --yes --watch",
		"jobs evict nas shows --yes --watch",
		"jobs restore nas shows --yes --watch",
		"backup " + filepath.Join(a.control.dir, "backup.db"),
	} {
		// A job is refused until the daemons have told their content.
		for deadline := time.Now().Add(2 * time.Minute); ; pause(t.Context()) {
			out, err := a.control.cli(strings.Fields(line)...)
			if err == nil {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("%s: %v: %s", line, err, out)
			}
		}
	}
	a.nas.stop()
	a.vault.stop()
	a.control.stop()
}

// unit is what a systemd unit allows.
type unit struct {
	settings map[string]string
	calls    map[string]bool
}

func readUnit(t *testing.T, name string) unit {
	text, err := os.ReadFile(filepath.Join("../..", "deploy", name))
	if err != nil {
		t.Fatal(err)
	}
	u := unit{settings: map[string]string{}, calls: map[string]bool{}}
	for line := range strings.Lines(string(text)) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		u.settings[key] = value
		if key == "SystemCallFilter" {
			names, denied := strings.CutPrefix(value, "~")
			for name := range strings.FieldsSeq(names) {
				u.filter(t, name, !denied)
			}
		}
	}
	return u
}

// filter allows or denies a call, or all that systemd has in a set.
func (u unit) filter(t *testing.T, name string, allowed bool) {
	if !strings.HasPrefix(name, "@") {
		u.calls[name] = allowed
		return
	}
	out, err := exec.Command("systemd-analyze", "syscall-filter", name).Output()
	if err != nil {
		t.Fatalf("systemd-analyze syscall-filter %s: %v", name, err)
	}
	for _, line := range strings.Split(string(out), "\n")[1:] {
		u.filter(t, strings.TrimSpace(line), allowed)
	}
}

// forbids names the setting that refuses a call, by systemd.exec(5); "" when none does.
func (u unit) forbids(call, args string) string {
	first, _, _ := strings.Cut(args, ",")
	switch {
	case call == "fchown" && strings.Contains(args, ", 0, 0"):
		return "" // SQLite does this only as root, as which no unit runs
	case !u.calls[call] && call != "fchmodat2" && call != "syscall_0x1c4": // the program does without that one
		return "SystemCallFilter"
	case call == "socket" && !slices.Contains(strings.Fields(u.settings["RestrictAddressFamilies"]), first):
		return "RestrictAddressFamilies"
	case u.settings["MemoryDenyWriteExecute"] == "yes" && strings.Contains(args, "PROT_EXEC"):
		return "MemoryDenyWriteExecute"
	case u.settings["RestrictSUIDSGID"] == "yes" && (call == "openat2" || setIDMode.MatchString(args)):
		return "RestrictSUIDSGID"
	}
	return ""
}
