package doctor

import (
	"cmp"
	"crypto/x509"
	"errors"
	"io/fs"
	"net"
	"syscall"
	"time"

	"github.com/dustin/go-humanize"
)

// Machine is the facts about a server's machine. Look gathers them, and Judge says what they mean.
type Machine struct {
	Subject
	Storage
	Ownership

	Commit time.Duration // the median of appends that were synced; 0: not measured

	Free, DatabaseBytes int64 // the database with its log
	SpaceErr            error

	Backups *BackupPlace // nil without a schedule or backup.dir

	Contents
	ContentsErr error

	Descriptors uint64 // how many files the server may open
	Ports       []BoundPort

	Chain    []*x509.Certificate
	ChainErr error

	AuthorityErr error // why a server that is down would not open its own authority

	Master   *Master // of a server that is down and has a database
	Findings Report  // recorded for a server that is down
}

// Master is how the master secret fits the database.
type Master struct {
	Wrong bool
	Lost  int   // see mastersecret.Status.Unaccepted
	Err   error // why that is not known
}

// Storage is where a directory lies.
type Storage struct {
	Type             string // of the file system, such as "nfs"; "": not known
	SyncedBy, Synced string // the program that copies the directory, and the folder that it watches
}

// Ownership is who may use the data directory.
type Ownership struct {
	UID, GID int
	Owned    []File // the directory first; empty when it is not there
	WriteErr error
}

// File is an entry of the data directory, or the directory.
type File struct {
	Path    string
	UID     int
	Mode    fs.FileMode
	Secret  bool // and so must be closed to all but its owner
	Granted bool // to this user, who does not own it
}

// Contents is what the database tells.
type Contents struct {
	Peers      int // agents, room agents and daemons that may connect
	Litestream bool
}

// BoundPort is the outcome of binding an address.
type BoundPort struct {
	Listener
	Err     error
	PID     int // of the process that holds it; 0: not known
	Program string
	Ours    bool // that process has locked the data directory
}

// Judge turns facts into results.
func (m Machine) Judge() Report {
	r := Report{m.Ownership.Judge(m.Running), m.Storage.fileSystem(), m.Storage.synced(), m.space(), m.fsync(), m.descriptors(), m.otherWriter()}
	if m.Backups != nil {
		r = append(r, m.backups())
	}
	for _, p := range m.Ports {
		r = append(r, p.judge())
	}
	r = append(r, m.Findings...)
	if m.Master != nil {
		r = append(r, m.Master.judge())
	}
	switch {
	case errors.Is(m.AuthorityErr, fs.ErrPermission):
		r = append(r, TLS.Is(Skipped, "This user cannot read the built-in CA: %v.", m.AuthorityErr))
	case m.AuthorityErr != nil:
		r = append(r, TLS.Is(Problem, "The server cannot start with its built-in CA.").Do("%v.", m.AuthorityErr))
	case m.ChainErr != nil:
		r = append(r, TLS.Is(Problem, "The certificate cannot be read: %v.", m.ChainErr).Do("Run `signalbox config check`, and check the server's log."))
	case len(m.Chain) > 0:
		r = append(r, OwnCertificate(m.Chain, m.Host, nil, m.Now))
	}
	return r
}

// judge takes no missing file for a problem: a unit hands the server a secret that this command does not see.
func (m Master) judge() Result {
	switch {
	case errors.Is(m.Err, fs.ErrNotExist):
		return Secret.Is(Skipped, "The master secret is neither in the data directory nor configured for this command.").
			Do("Name its file in `SIGNALBOX_SECRET_FILE`; for the installed service, run `sudo signalbox doctor`.")
	case m.Err != nil:
		return Secret.Is(Skipped, "The master secret cannot be checked against the database: %v.", m.Err)
	case m.Wrong:
		return WrongSecret()
	case m.Lost > 0:
		return Secret.Is(Note, "Tokens, API keys or settings that need a previous master secret which this command does not see: %d.", m.Lost).
			Do("Make sure that the server gets it, in `--previous-secrets-file FILE` or `secret.previous_secrets`.")
	}
	return Secret.Is(OK, "The master secret matches the database.")
}

// Judge says whether the server can use its directory. running says that UID is the server's own.
func (o Ownership) Judge(running bool) Result {
	for _, f := range o.Owned {
		dir, need := o.Owned[0], fs.FileMode(0o600)
		if f.Mode.IsDir() {
			need = 0o700
		}
		asRoot := o.UID == 0 && (running || dir.UID == 0)
		switch {
		case o.UID != 0 && f.UID != o.UID && !f.Granted:
			return Owner.Is(Problem, "%s belongs to %d, and we run as %d.", f.Path, f.UID, o.UID).
				Do("If the server runs as %d too: `chown -R %d:%d %s`, or use a named volume. Otherwise run this as the server's user.",
					o.UID, o.UID, o.GID, dir.Path)
		case o.UID == 0 && !running && f.UID != dir.UID:
			return Owner.Is(Warning, "%s belongs to %d, but its directory to %d.", f.Path, f.UID, dir.UID).
				Do("Unless the server runs as root: `chown -R %d %s`.", dir.UID, dir.Path)
		case f.Mode&need != need && !asRoot && !f.Granted, f.Secret && f.Mode&0o077 != 0:
			return Owner.Is(Problem, "%s has mode %04o.", f.Path, f.Mode.Perm()).Do("Run `chmod %o %s`.", need, f.Path)
		}
	}
	if o.WriteErr != nil {
		return Owner.Is(Problem, "As %d, nothing can be written: %v.", o.UID, o.WriteErr).
			Do("Give the server a data directory of its own, on a disk that is writable and has free space.")
	}
	if len(o.Owned) == 0 {
		return Owner.Is(Note, "The data directory is not there; user %d could make it.", o.UID)
	}
	return Owner.Is(OK, "User %d can write to the data directory.", o.UID)
}

// Judge is the results about where the directory lies.
func (s Storage) Judge() Report { return Report{s.fileSystem(), s.synced()} }

var networkFileSystems = map[string]string{"nfs": "NFS", "smbfs": "SMB", "ceph": "CephFS", "afs": "AFS", "afpfs": "AFP", "webdav": "WebDAV"}

func (s Storage) fileSystem() Result {
	if name := networkFileSystems[s.Type]; name != "" {
		return FileSystem.Is(Problem, "The data directory is on %s; SQLite's locks fail there.", name).Do("Use a local path.")
	}
	switch s.Type {
	case "fuse", "9p", "macfuse", "osxfuse", "AppleVirtIOFS":
		return FileSystem.Is(Warning, "The data directory is on FUSE or a folder shared with a virtual machine; locks and fsync may not hold there.").
			Do("Use a local path or a named volume.")
	case "overlay":
		return FileSystem.Is(Warning, "The data directory is on an overlay, and is lost with the container.").Do("Mount a volume there.")
	case "tmpfs":
		return FileSystem.Is(Warning, "The data directory is in memory, and is lost with the next boot.").Do("Use a path on a disk.")
	case "":
		return FileSystem.Is(Skipped, "The file system does not report its type.")
	}
	return FileSystem.Is(OK, "The data directory is on a local file system.")
}

func (s Storage) synced() Result {
	if s.SyncedBy == "" {
		return Synced.Is(OK, "No folder above the data directory is marked as synced.")
	}
	return Synced.Is(Problem, "%s copies the data directory while we write: it lies in %s.", s.SyncedBy, s.Synced).
		Do("Move it, and sync backups instead.")
}

// logRoom is what the write-ahead log may grow to in ordinary use.
const logRoom = 64 << 20

func (m Machine) space() Result {
	size := func(n int64) string { return humanize.IBytes(uint64(n)) }
	const remedy = "Free some space, or move the data directory to a larger disk."
	switch need := m.DatabaseBytes + logRoom; {
	case m.SpaceErr != nil:
		return Disk.Is(Skipped, "The space cannot be measured: %v.", m.SpaceErr)
	case m.Free < need:
		return Disk.Is(Warning, "The next upgrade needs %s for its snapshot and log, and %s is free.", size(need), size(m.Free)).Do(remedy)
	case m.Free < m.LeastFree:
		return Disk.Is(Warning, "%s is free, and the warning begins at %s on this disk (see `agent.disk_free_warning`).", size(m.Free), size(m.LeastFree)).Do(remedy)
	}
	return Disk.Is(OK, "%s is free, and the database has %s.", size(m.Free), size(m.DatabaseBytes))
}

// slowCommit lets a spinning disk pass.
const slowCommit = 25 * time.Millisecond

func (m Machine) fsync() Result {
	switch {
	case m.Commit == 0:
		return Fsync.Is(Skipped, "Nothing could be written.")
	case m.Commit > slowCommit:
		return Fsync.Is(Warning, "One commit takes %d ms here, and every acknowledgement waits for it.", m.Commit.Milliseconds()).Do("Use another disk.")
	}
	return Fsync.Is(OK, "One commit takes %.1f ms.", m.Commit.Seconds()*1000)
}

// ownDescriptors are for the database, listeners, attachments and notifications.
const ownDescriptors = 64

// descriptors wants two for each peer: a new connection often comes before the old one is gone.
func (m Machine) descriptors() Result {
	fit := m.Descriptors - min(m.Descriptors, ownDescriptors)
	if need := 2 * uint64(max(m.Peers, m.Sessions, 1)); fit < need {
		where := ""
		if !m.Running {
			where = " under the limit of this shell"
		}
		return Descriptors.Is(Warning, "At most %d connections fit%s, and the agents need %d.", fit, where, need).
			Do(raiseDescriptors, max(65536, 2*need))
	}
	return Descriptors.Is(OK, "%d connections fit.", fit)
}

func (m Machine) otherWriter() Result {
	switch {
	case m.ContentsErr != nil:
		return OtherWriter.Is(Skipped, "The database cannot be read: %v.", m.ContentsErr)
	case m.Litestream:
		return LitestreamBeside()
	}
	return OtherWriter.Is(OK, "No other program is known to write to the database.")
}

// LitestreamBeside is the result for a database with Litestream's tables.
func LitestreamBeside() Result {
	return OtherWriter.Is(Note, "Litestream replicates this database, or did: that is fine.").
		Do("Bring its replica back with `signalbox recover KIT`, or a file made from it with `signalbox restore FILE`; never by hand.")
}

// UnknownWriter is the result for a commit that is neither ours nor Litestream's.
func UnknownWriter() Result {
	return OtherWriter.Is(Warning, "Another program has written to the database while the server runs.").
		Do("Find it with `fuser -v` on signalbox.db and stop it, then run `signalbox db check`.")
}

func (p BoundPort) judge() Result {
	_, port, _ := net.SplitHostPort(p.Address)
	const elsewhere = "Stop it, or choose another port in `%s`."
	switch {
	case p.Err == nil:
		return Port.Is(OK, "%s is free.", p.Address)
	case p.Ours:
		return Port.Is(OK, "Port %s is held by the server of this data directory, process %d.", port, p.PID)
	case errors.Is(p.Err, syscall.EADDRINUSE) && p.PID != 0:
		return Port.Is(Problem, "Port %s is held by process %d (%s).", port, p.PID, cmp.Or(p.Program, "unknown")).Do(elsewhere, p.Key)
	case errors.Is(p.Err, syscall.EADDRINUSE):
		return Port.Is(Problem, "Port %s is held by %s.", port, unknownHolder).Do(elsewhere, p.Key)
	case errors.Is(p.Err, fs.ErrPermission):
		return Port.Is(Warning, "This user may not bind port %s.", port).
			Do("Give the unit `AmbientCapabilities=CAP_NET_BIND_SERVICE`, or choose a port above 1023 in `%s`.", p.Key)
	}
	return Port.Is(Problem, "%s cannot be bound: %v.", p.Address, p.Err).Do("Name an address of this machine in `%s`.", p.Key)
}

// unsynchronized is the error that the kernel gives a clock which nothing has set for hours. timedatectl goes by it too.
const unsynchronized = 16 * time.Second

// OwnClock judges the largest error that the kernel puts on its clock.
func OwnClock(maxError time.Duration, err error) Result {
	switch {
	case err != nil:
		return Clock.Is(Skipped, "The kernel does not report whether the clock is synchronized: %v.", err)
	case maxError >= unsynchronized:
		return Clock.Is(Warning, "This clock is not synchronized, and agents are refused once theirs differs by 60 s.").
			Do("Turn on NTP: `timedatectl set-ntp true`, on the host if this is a container.")
	}
	return Clock.Is(OK, "This clock is synchronized.")
}
