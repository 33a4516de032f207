package daemonhost

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"signalbox/appliance/archive"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/kit/fsync"
)

// Machine is the directory in which a user's daemons have their files, each in a directory of its own. Those of backups that were
// allowed there run in one process. Nothing that a server sends changes which they are.
type Machine struct{ Dir string }

// The files in the directory of one daemon.
const (
	ConfigFile  = "daemon.toml"
	allowedFile = "allowed"
	leftFile    = "left"
)

// Member is the daemon of a directory that is backed up, or of a destination.
type Member struct {
	*daemonconfig.Config
	Directory archive.Directory
	// IsAllowed is false for one that was removed, or that has a process of its own.
	IsAllowed bool
}

// ConfigFiles are those of all daemons, also of other kinds.
func (m Machine) ConfigFiles() (files []string) {
	entries, _ := os.ReadDir(m.Dir) // without the directory there are none
	for _, e := range entries {
		file := filepath.Join(m.Dir, e.Name(), ConfigFile)
		if _, err := os.Stat(file); err == nil {
			files = append(files, file)
		}
	}
	return files
}

// AllowedFiles are the configurations that the machine's process runs.
func (m Machine) AllowedFiles() []string {
	return slices.DeleteFunc(m.ConfigFiles(), func(file string) bool { return !isAllowed(file) })
}

func markerOf(config string) string { return filepath.Join(filepath.Dir(config), allowedFile) }

func isAllowed(config string) bool {
	_, err := os.Stat(markerOf(config))
	return err == nil
}

// Members lists the allowed ones first. It passes over a configuration that cannot be read, which the process reports.
func (m Machine) Members() []Member {
	var allowed, others []Member
	for _, file := range m.ConfigFiles() {
		c, err := daemonconfig.Load(file)
		if err != nil {
			continue
		}
		switch d, ok := DirectoryOf(c); {
		case ok && isAllowed(file):
			allowed = append(allowed, Member{c, d, true})
		case ok:
			others = append(others, Member{c, d, false})
		}
	}
	return append(allowed, others...)
}

// FindMember returns the first member that fits, or nil.
func (m Machine) FindMember(fits func(Member) bool) *Member {
	all := m.Members()
	if i := slices.IndexFunc(all, fits); i >= 0 {
		return &all[i]
	}
	return nil
}

// Member returns that of a directory, or nil.
func (m Machine) Member(d archive.Directory) *Member {
	return m.FindMember(func(member Member) bool { return member.Directory == d })
}

// ConfigFileOf is where the daemon of a directory has its configuration, or is to get it.
func (m Machine) ConfigFileOf(d archive.Directory) string {
	if member := m.Member(d); member != nil {
		return member.File()
	}
	file := filepath.Join(m.Dir, d.DaemonName(), ConfigFile)
	// One that has followed its directory to another path keeps its files where they are.
	for n := 2; m.FindMember(func(member Member) bool { return member.File() == file }) != nil; n++ {
		file = filepath.Join(m.Dir, fmt.Sprintf("%s_%d", d.DaemonName(), n), ConfigFile)
	}
	return file
}

// Allow has the machine's process run a daemon from its next start or StartAll on.
func (m Machine) Allow(c *daemonconfig.Config) error {
	if isAllowed(c.File()) {
		return nil
	}
	return fsync.Replace(markerOf(c.File()), nil)
}

// Disallow undoes Allow. It does not stop the daemon.
func (m Machine) Disallow(c *daemonconfig.Config) error {
	if err := fsync.Replace(filepath.Join(filepath.Dir(c.File()), leftFile), nil); err != nil {
		return err
	}
	if err := os.Remove(markerOf(c.File())); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsync.Path(filepath.Dir(c.File()))
}

// DirectoryOf is the end of a backup that a daemon serves. Its machine is the one in the daemon's name, whatever the host is called now.
func DirectoryOf(c *daemonconfig.Config) (d archive.Directory, ok bool) {
	if d = (archive.Directory{Machine: archive.MachineOf(c.Name), Path: c.Destination}); d.Path != "" {
		return d, d.DaemonName() == c.Name
	}
	for _, r := range c.Roots {
		if d, ok = archive.BackedUpDirectory(c.Name, r.ID, r.Path); ok {
			break
		}
	}
	return d, ok
}

// RootID is what Accept and TakeOver take for its directory.
func (m Member) RootID() string {
	if m.Destination != "" {
		return daemonconfig.DestinationID
	}
	return m.Directory.RootID()
}

// WasNeverHosted reports one that neither Allow nor Disallow has decided about, such as those of release 0.5.0.
func (m Member) WasNeverHosted() bool {
	_, err := os.Stat(filepath.Join(filepath.Dir(m.File()), leftFile))
	return !m.IsAllowed && errors.Is(err, fs.ErrNotExist)
}

// HasDirectory reports whether its directory is there, with its mark.
func (m Member) HasDirectory() bool { return OwnerOf(m.Directory.Path) == m.ClientID }
