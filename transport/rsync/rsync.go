// Package rsync pulls files from another machine's outbox with the system's rsync over ssh (archive 6.1).
//
// No shell runs on this side, and nothing that control or a person wrote is an argument of a program: the login stands in a
// configuration file of ssh, after valid.RsyncLogin, and the names of files go through a pipe. The far side needs to allow
// no more than `rrsync -ro`.
package rsync

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
	"signalbox/appliance/archive/files/copyfile"
	"signalbox/appliance/archive/wire/valid"
	"signalbox/appliance/term"
)

// Key is a private key of this machine, which routes name.
type Key struct {
	Name string
	File string // absolute
	// Outbox is the path of the outbox root for who logs in with the key; empty if the key is confined to it. It passes the far
	// side's shell, and so holds nothing that a shell reads.
	Outbox string
}

// Installed says which of the programs is missing; nil when none is.
func Installed() error {
	for _, p := range [][2]string{{"rsync", "rsync"}, {"ssh", "openssh-client"}} {
		if _, err := exec.LookPath(p[0]); err != nil {
			return fmt.Errorf("the program %s is not in the daemon's PATH: install it (the package %s)", p[0], p[1])
		}
	}
	return nil
}

// Client pulls with the keys of one daemon. Safe for concurrent use.
type Client struct {
	dir  string
	keys []Key

	mu   sync.Mutex
	lock *os.File // see scratch
}

// New makes a client that has the directory for itself. It touches nothing yet.
func New(dir string, keys []Key) *Client { return &Client{dir: dir, keys: keys} }

// Pull is one run of rsync.
type Pull struct {
	Login *pb.RsyncEndpoint
	// From is a directory relative to the outbox root, of a name that this program made. To is absolute.
	From, To string
	// Names are the files, relative to both. What is there of one is taken for its beginning, and only the rest is sent.
	Names []string
	// MaxBytes is the size above which a file is passed over.
	MaxBytes uint64
	// Sparse says that the files have holes. rsync sends a hole as zeros, so they are compressed.
	Sparse bool
	// Limit bounds the bytes on the wire, together with those of whoever else has it. May be nil.
	Limit *copyfile.Bucket
	// Progress is told the file at work, about once a second and by one goroutine at a time. May be nil.
	Progress func(name string)
}

// Pull brings the files. Its errors have a code of the daemon protocol and say what to do. When it returns, no program of it
// runs any more.
func (c *Client) Pull(ctx context.Context, p Pull) error {
	if err := valid.RsyncLogin(p.Login); err != nil {
		return backend.Fail("INVALID_ARGUMENT", "the route's ssh login: %v", err)
	}
	if err := Installed(); err != nil {
		return backend.Fail("UNSUPPORTED", "at "+term.TheTarget+" %v", err)
	}
	key, err := c.key(p.Login.GetKeyRef())
	if err != nil {
		return err
	}
	dir, err := c.scratch(ctx)
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	login := p.Login
	if p.Limit.Rate() > 0 {
		var end func()
		if login, end, err = paced(ctx, login, p.Limit); err != nil {
			return err
		}
		defer end()
	}
	if err := writeLogin(dir, login, key); err != nil {
		return scratchFailed(err)
	}
	said, err := run(ctx, dir, c.lock, arguments(p, key), strings.Join(p.Names, "\x00")+"\x00", p.Progress)
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if err != nil && !onlyModesRefused(said, err) {
		return explain(p.Login, key, said, err)
	}
	return nil
}

// key finds a key by its name, or the only one.
func (c *Client) key(name string) (Key, error) {
	var names []string
	for _, k := range c.keys {
		if k.Name == name || name == "" && len(c.keys) == 1 {
			return k, nil
		}
		names = append(names, k.Name)
	}
	switch {
	case len(names) == 0:
		return Key{}, backend.Fail("NOT_FOUND", term.TheTarget+" has no ssh key: add an [[ssh_key]] to its configuration and restart it")
	case name == "":
		return Key{}, backend.Fail("NOT_FOUND", term.TheTarget+" has the ssh keys %s: name one with --ssh-key", strings.Join(names, ", "))
	}
	return Key{}, backend.Fail("NOT_FOUND", term.TheTarget+" has no ssh key %q, only %s", name, strings.Join(names, ", "))
}

// alias is the host as rsync and the pinned key name it.
const alias = "source"

// sshConfig replaces the user's and the system's. Its paths are relative to the directory in which ssh runs: rsync and ssh
// would each read quotes, blanks and % in the real ones.
const sshConfig = `HostName %s
Port %d
User %s
HostKeyAlias ` + alias + `
UserKnownHostsFile known_hosts
GlobalKnownHostsFile /dev/null
StrictHostKeyChecking yes
CheckHostIP no
IdentityFile key
IdentitiesOnly yes
PreferredAuthentications publickey
BatchMode yes
ConnectTimeout 10
ServerAliveInterval 8
ServerAliveCountMax 3
LogLevel INFO
PermitLocalCommand yes
LocalCommand echo ` + loggedIn + ` >&2
`

func port(login *pb.RsyncEndpoint) uint32 {
	if login.GetPort() == 0 {
		return 22
	}
	return login.GetPort()
}

func address(login *pb.RsyncEndpoint) string {
	return net.JoinHostPort(login.GetHost(), strconv.Itoa(int(port(login))))
}

func writeLogin(dir string, login *pb.RsyncEndpoint, key Key) error {
	return errors.Join(
		os.WriteFile(filepath.Join(dir, "config"), fmt.Appendf(nil, sshConfig, login.GetHost(), port(login), login.GetUser()), 0o600),
		os.WriteFile(filepath.Join(dir, "known_hosts"), []byte(alias+" "+login.GetHostKey()+"\n"), 0o600),
		key.restoreMode(),
		os.Symlink(key.File, filepath.Join(dir, "key")))
}

// arguments use nothing that rrsync refuses. --append instead of a partial directory: it reads nothing twice on either side,
// keeps what came even if rsync is killed, and leaves what every other way of a route can go on from. It writes only beyond
// the end of a file, so a hole cannot keep stale bytes.
func arguments(p Pull, key Key) []string {
	args := []string{"--rsh=ssh -F config", "--files-from=-", "--from0", "--no-dirs", "--append", "--chmod=D700,F600", "--timeout=300",
		"--max-size=" + strconv.FormatUint(max(p.MaxBytes, 1), 10), "--progress", "--out-format=" + fileMark + "%n", "--outbuf=L"}
	if p.Sparse {
		args = append(args, "--sparse", "--compress", "--compress-level=1")
	}
	if rate := p.Limit.Rate(); rate > 0 { // so that the buffers on the way do not fill at full speed
		args = append(args, "--bwlimit="+strconv.FormatInt(max(rate/1024, 1), 10))
	}
	return append(args, "--", alias+":"+path.Join(key.Outbox, p.From)+"/", p.To+"/")
}
