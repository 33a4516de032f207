package doctor

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"signalbox/appliance/appliancetest/needs"
)

func healthyMachine() Machine {
	return Machine{
		Subject: Subject{Dir: "/data", LeastFree: 1 << 30},
		Storage: Storage{Type: "apfs"},
		Ownership: Ownership{UID: 65532, GID: 65532, Owned: []File{{Path: "/data", UID: 65532, Mode: fs.ModeDir | 0o700},
			{Path: "/data/signalbox.db", UID: 65532, Mode: 0o600}, {Path: "/data/secret.key", UID: 65532, Mode: 0o600, Secret: true}}},
		Commit: 8 * time.Millisecond, Free: 10 << 30, DatabaseBytes: 3 << 30, Contents: Contents{Peers: 600}, Descriptors: 65536,
		Ports: []BoundPort{{Listener: Listener{"server.listen", "127.0.0.1:7700"}}},
	}
}

// findings are the lines of a report that are not about a check that has passed.
func findings(r Report) string {
	var lines []string
	for _, result := range r {
		if result.Level != OK {
			lines = append(lines, fmt.Sprintf("%s %s: %s", result.Level, result.Check, result))
		}
	}
	return strings.Join(lines, "\n")
}

// wantOne wants a single finding that has all the parts.
func wantOne(t *testing.T, r Report, parts ...string) {
	t.Helper()
	got := findings(r)
	for _, part := range parts {
		if !strings.Contains(got, part) || strings.Contains(got, "\n") {
			t.Errorf("want one finding with %q, got:\n%s", part, got)
		}
	}
}

func TestEachSinOfAMachineHasItsSentence(t *testing.T) {
	t.Parallel()
	if got := findings(healthyMachine().Judge()); got != "" {
		t.Errorf("a healthy machine: %s", got)
	}
	on := func(name string) func(*Machine) { return func(m *Machine) { m.Type = name } }
	bound := func(err error, pid int) func(*Machine) {
		return func(m *Machine) { m.Ports[0].Err, m.Ports[0].PID, m.Ports[0].Program = err, pid, "python3" }
	}
	for _, c := range []struct {
		sin           func(*Machine)
		found, remedy string
	}{
		{func(m *Machine) { m.Descriptors = 1024 }, "warning descriptors: At most 960 connections fit under the limit of this shell", fmt.Sprintf(raiseDescriptors, 65536)},
		{func(m *Machine) { m.Running, m.Sessions = true, 40000 }, "warning descriptors: At most 65472 connections fit,", fmt.Sprintf(raiseDescriptors, 160000)},
		{func(m *Machine) { m.Free = 1 << 30 }, "warning disk: The next upgrade needs 3.1 GiB for its snapshot and log, and 1.0 GiB is free.", "Free some"},
		{func(m *Machine) { m.Free, m.DatabaseBytes = 500<<20, 1 }, "warning disk: 500 MiB is free", "agent.disk_free_warning"},
		{func(m *Machine) { m.Commit = 80 * time.Millisecond }, "warning fsync: One commit takes 80 ms here", "Use another disk."},
		{on("nfs"), "problem file_system: The data directory is on NFS; SQLite's locks fail there.", "Use a local path."},
		{on("afpfs"), "problem file_system: The data directory is on AFP", "Use a local path."},
		{on("smbfs"), "problem file_system: The data directory is on SMB", "Use a local path."},
		{on("macfuse"), "warning file_system: The data directory is on FUSE", "Use a local path"},
		{on("fuse"), "warning file_system: The data directory is on FUSE", "Use a local path"},
		{on("overlay"), "warning file_system: The data directory is on an overlay, and is lost with the container.", "Mount a volume"},
		{on("tmpfs"), "warning file_system: The data directory is in memory", "on a disk"},
		{func(m *Machine) { m.SyncedBy, m.Synced = "Syncthing", "/" }, "problem synced_folder: Syncthing copies", "sync backups instead"},
		{func(m *Machine) { m.Owned[0].UID = 0 }, "problem owner: /data belongs to 0, and we run as 65532.", "`chown -R 65532:65532 /data`, or use a named volume"},
		{func(m *Machine) { m.Owned[1].UID = 0 }, "problem owner: /data/signalbox.db belongs to 0", "chown -R 65532:65532 /data`"},
		{func(m *Machine) { m.UID, m.Owned[1].UID = 0, 0 }, "warning owner: /data/signalbox.db belongs to 0, but its directory to 65532.", "chown -R 65532 /data"},
		{func(m *Machine) { m.Owned[0].Mode = fs.ModeDir | 0o500 }, "problem owner: /data has mode 0500.", "chmod 700 /data"},
		{func(m *Machine) { m.Owned[2].Mode = 0o644 }, "problem owner: /data/secret.key has mode 0644.", "chmod 600 /data/secret.key"},
		{func(m *Machine) { m.WriteErr = syscall.EROFS }, "problem owner: As 65532, nothing can be written: read-only file system.", "writable"},
		{bound(syscall.EADDRINUSE, 812), "problem port: Port 7700 is held by process 812 (python3).", "server.listen"},
		{bound(syscall.EADDRINUSE, 0), "problem port: Port 7700 is held by " + unknownHolder, "server.listen"},
		{bound(syscall.EACCES, 0), "warning port: This user may not bind", "CAP_NET_BIND_SERVICE"},
		{bound(syscall.EADDRNOTAVAIL, 0), "problem port: 127.0.0.1:7700 cannot be bound", "address of this machine"},
		{func(m *Machine) { m.Litestream = true }, "note other_writer: Litestream replicates", "signalbox restore"},
		{func(m *Machine) { m.ChainErr = fs.ErrNotExist }, "problem tls: The certificate cannot be read", "config check"},
	} {
		m := healthyMachine()
		c.sin(&m)
		wantOne(t, m.Judge(), c.found, c.remedy)
	}
}

func TestRootIsNoWrongOwner(t *testing.T) {
	t.Parallel()
	m := healthyMachine()
	m.UID = 0
	asksAboutAnother := findings(m.Judge())
	m.Running, m.Owned[1].UID = true, 0
	if serves := findings(m.Judge()); asksAboutAnother+serves != "" {
		t.Error(asksAboutAnother, serves)
	}
}

func TestOwnClock(t *testing.T) {
	t.Parallel()
	wantOne(t, Report{OwnClock(40*time.Millisecond, nil), OwnClock(16*time.Second, nil)}, "warning clock", "Turn on NTP")
	wantOne(t, Report{OwnClock(0, syscall.EPERM)}, "skipped clock")
}

func TestCommitsAreTimedByTheirMedianAndNotForLong(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		each   time.Duration
		rounds int
	}{{time.Millisecond, timedCommits}, {400 * time.Millisecond, 6}} {
		now, rounds := time.Unix(0, 0), 0
		got, err := medianTime(t.Context(), func() time.Time { return now }, func() error {
			if now, rounds = now.Add(c.each), rounds+1; rounds == 2 {
				now = now.Add(900 * time.Millisecond)
			}
			return nil
		})
		if err != nil || got != c.each || rounds != c.rounds {
			t.Errorf("%v each: %v after %d rounds, %v", c.each, got, rounds, err)
		}
	}
}

func TestSyncedFoldersAreKnownByTheirMarks(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ folder, mark, want string }{
		{"a", ".stfolder/", "Syncthing"}, {"a", ".dropbox", "Dropbox"}, {"a", ".nextcloudsync.log", "Nextcloud"},
		{"OneDrive - Firm", "x", "OneDrive"}, {"com~apple~CloudDocs", "x", "iCloud"}, {"home", ".dropbox/", ""},
	} {
		root := t.TempDir()
		top, link := filepath.Join(root, c.folder), filepath.Join(root, "link")
		err := errors.Join(os.MkdirAll(filepath.Join(top, "deep"), 0o700), os.Symlink(filepath.Join(top, "deep"), link))
		if strings.HasSuffix(c.mark, "/") {
			err = errors.Join(err, os.Mkdir(filepath.Join(top, c.mark), 0o700))
		} else {
			err = errors.Join(err, os.WriteFile(filepath.Join(top, c.mark), nil, 0o600))
		}
		if got := LookAtStorage(filepath.Join(link, "not", "yet")); err != nil || got.SyncedBy != c.want || got.Type == "" {
			t.Errorf("%s in %s: %+v, %v", c.mark, c.folder, got, err)
		}
	}
}

func TestTheHolderOfAPortIsNamed(t *testing.T) {
	needs.Linux(t)
	t.Parallel()
	held, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	l, lock := Listener{"server.listen", held.Addr().String()}, filepath.Join(t.TempDir(), "lock")
	if err := os.WriteFile(lock, fmt.Appendln(nil, os.Getpid()), 0o600); err != nil {
		t.Fatal(err)
	}
	// The number in a lock file that nobody has open is that of a server long gone.
	wantOne(t, Report{bind(l, lock).judge()}, fmt.Sprintf("is held by process %d (%.15s)", os.Getpid(), filepath.Base(os.Args[0])))
	open, err := os.Open(lock)
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	if got := findings(Report{bind(l, lock).judge(), bind(Listener{Address: "127.0.0.1:0"}, lock).judge()}); got != "" {
		t.Errorf("the server's own port and a free one: %s", got)
	}
}
