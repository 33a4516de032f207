package archive

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"unicode"
	"unicode/utf8"

	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/input"
)

// Directory is a directory as its owner names it. The two ends of a backup are such. Each is a daemon of its own to the server, so that
// one which is away stops no other, and one process runs all those of a machine.
type Directory struct {
	Machine string `json:"machine"` // see MachineName
	Path    string `json:"path"`    // absolute and clean
}

// The parts of a daemon's name are short, because it is part of the path of its status socket.
const (
	maxMachineName = 20
	maxPathName    = 22
)

// NewDirectory checks and normalizes what a user has typed.
func NewDirectory(machine, dir string) (Directory, error) {
	d := Directory{Machine: MachineName(machine), Path: path.Clean(dir)}
	switch {
	case d.Machine == "":
		return d, errors.New("needs the name of its machine, in ASCII letters and digits")
	case strings.HasPrefix(dir, "~"):
		return d, errors.New("must be an absolute path, such as /home/ana/Documents; write your home directory out in place of ~")
	case !path.IsAbs(d.Path):
		return d, errors.New("must be an absolute path, such as /home/ana/Documents")
	case d.Path == "/":
		return d, errors.New("must be a directory below /")
	case len(d.Path) > 1024 || !utf8.ValidString(d.Path) || strings.ContainsFunc(d.Path, unicode.IsControl):
		return d, errors.New("must be at most 1024 bytes of text without control characters")
	}
	return d, nil
}

// MachineName is the spelling of a machine's name that fits into root IDs and onto any file system.
func MachineName(name string) string {
	return cutSlug(slug(strings.ToLower(name)), maxMachineName)
}

// ThisMachine is the name of this process's machine in backups; "" if it has no host name.
func ThisMachine() string {
	host, _ := os.Hostname()
	first, _, _ := strings.Cut(host, ".")
	return MachineName(first)
}

// MachineDigest identifies this installation of the operating system, and its clones.
func MachineDigest() string { return digestOf("/etc/machine-id") }

// BootDigest identifies the running kernel.
func BootDigest() string { return digestOf("/proc/sys/kernel/random/boot_id") }

// digestOf hides an identifier that is not to leave the machine; "" if there is none.
func digestOf(file string) string {
	b, err := input.ReadBytes(file, 256)
	if b = bytes.TrimSpace(b); err != nil || len(b) < 32 {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(append([]byte("signalbox hardware "), b...)))
}

// slug joins the runs of ASCII letters and digits with dashes.
func slug(text string) string {
	return strings.Join(strings.FieldsFunc(text, func(r rune) bool {
		return r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r)
	}), "-")
}

func cutSlug(text string, most int) string {
	return strings.TrimRight(text[:min(len(text), most)], "-")
}

// pathName has a digest of the path where the slug alone could stand for another one.
func pathName(dir string) string {
	name := slug(dir)
	if len(name) <= maxPathName && "/"+strings.ReplaceAll(name, "-", "/") == dir {
		return name
	}
	sum := sha256.Sum256([]byte(dir))
	return fmt.Sprintf("%s_%x", cutSlug(slug(path.Base(dir)), maxPathName-7), sum[:3])
}

// DaemonName is that of the directory's daemon. It follows from the directory alone, so that a new server finds the daemon again.
func (d Directory) DaemonName() string { return d.Machine + "." + pathName(d.Path) }

// MachineOf is the machine in a DaemonName; "" for a name without one.
func MachineOf(daemon string) string {
	if machine, _, found := strings.Cut(daemon, "."); found {
		return machine
	}
	return ""
}

// RootID is that of the directory at its daemon.
func (d Directory) RootID() string { return strings.ToLower(d.DaemonName()) }

// OwnersPath names a place, which begins with the ID of a root, so that users can type it. In the directory of a backup that is
// MACHINE:PATH, and elsewhere DAEMON:PLACE.
func OwnersPath(daemon, rootPath, place string) string {
	root, below, _ := strings.Cut(place, "/")
	if d, ok := BackedUpDirectory(daemon, root, rootPath); ok {
		return d.Machine + ":" + path.Join(rootPath, below)
	}
	return daemon + ":" + place
}

// Overlaps reports whether one of the two is the other or lies below it.
func (d Directory) Overlaps(other Directory) bool {
	a, b := d.Path+"/", other.Path+"/"
	return d.Machine == other.Machine && (strings.HasPrefix(a, b) || strings.HasPrefix(b, a))
}

// String is MACHINE:PATH.
func (d Directory) String() string { return d.Machine + ":" + d.Path }

// DaemonsDir is the directory in a user's home that holds the files of joined daemons. A backup leaves it out: it has their token.
const DaemonsDir = "signalbox-daemon"

// PrivateMark is a file in the server's data directory. A backup takes from a directory that has it only the entry that the file names.
const PrivateMark = ".signalbox-private"

// BackedUpDirectory is the directory of a backup that a daemon serves as a root. ok is false for any other root.
func BackedUpDirectory(daemon, root, rootPath string) (d Directory, ok bool) {
	d = Directory{MachineOf(daemon), rootPath}
	return d, rootPath != "" && d.DaemonName() == daemon && d.RootID() == root
}

// RecoverCommand creates a missing directory and restores it. Nothing does that unasked, since its disk may only be unmounted.
func (d Directory) RecoverCommand() string {
	return "signalbox folders recover " + human.ShellWord(d.String())
}

// IfDeleted says how a missing directory comes back.
func (d Directory) IfDeleted() string {
	return "if it was deleted or its disk is new, run `" + d.RecoverCommand() + "`"
}

// IfMoved says how a backup follows a directory to another path.
func (d Directory) IfMoved(to string) string {
	return fmt.Sprintf("if it was renamed or moved, run `signalbox folders add %s:NEW --to %s --take-over`", d.Machine, human.ShellWord(to))
}

// IfStopped says how the daemons of the directory's machine start again. Naming any of its directories starts them all.
func (d Directory) IfStopped(isDestination bool) string {
	flag := "--folder "
	if isDestination {
		flag = "--destination "
	}
	return "if Signalbox has stopped on " + d.Machine + ", as after a restart without systemd, run there: signalbox daemon join " + flag + human.ShellWord(d.Path)
}

// AcceptCommand marks the directory as its daemon's again. It is run on its machine.
func (d Directory) AcceptCommand() string {
	return "signalbox daemon accept " + human.ShellWord(d.Path)
}
