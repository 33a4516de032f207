package archive

import (
	"cmp"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive"
	"signalbox/appliance/daemonhost"
	"signalbox/commands/cli"
)

// thisMachine is the machine on which a command runs. Its name is the one that its daemons have, so a new host name changes nothing.
type thisMachine struct {
	o    *cli.Options
	name string // of the flag
}

func (m *thisMachine) addFlag(cmd *cobra.Command, o *cli.Options) {
	m.o = o
	cmd.Flags().StringVar(&m.name, "machine", "", "name of this machine in backups; default: the one that it has joined with, or else its host name")
}

// has reports a directory of this machine, which may have joined under several names.
func (m *thisMachine) has(d archive.Directory) bool {
	return d.Machine == m.machineName(d.Path) || m.name == "" && m.recordedName(func(member daemonhost.Member) bool {
		return member.IsAllowed && member.Directory.Machine == d.Machine
	}) != ""
}

func (m *thisMachine) recordedName(fits func(daemonhost.Member) bool) string {
	if member := machineOf(m.o).FindMember(fits); member != nil {
		return member.Directory.Machine
	}
	return ""
}

// machineName is that of the daemon of a path, or else of any other.
func (m *thisMachine) machineName(path string) string {
	if m.name != "" {
		return archive.MachineName(m.name)
	}
	return cmp.Or(m.recordedName(func(member daemonhost.Member) bool { return member.Directory.Path == path }),
		m.recordedName(func(member daemonhost.Member) bool { return member.IsAllowed }),
		m.recordedName(func(daemonhost.Member) bool { return true }), archive.ThisMachine())
}

// directory reads [MACHINE:]PATH as rsync does: a colon after a slash is part of the path.
func (m *thisMachine) directory(what, typed string) (archive.Directory, error) {
	machine, path, named := strings.Cut(typed, ":")
	if !named || strings.Contains(machine, "/") {
		return m.local(what, typed)
	}
	return newDirectory(what, machine, path)
}

// local reads a path of this machine.
func (m *thisMachine) local(what, typed string) (d archive.Directory, err error) {
	if err := cli.CheckPath(what, typed); err != nil {
		return d, err
	}
	if typed == "" {
		return d, cli.Usagef("%s: is empty", what)
	}
	path, err := filepath.Abs(typed)
	if err != nil {
		return d, err
	}
	return newDirectory(what, m.machineName(path), path)
}

func newDirectory(what, machine, path string) (archive.Directory, error) {
	d, err := archive.NewDirectory(machine, path)
	if err != nil {
		return d, cli.Usagef("%s: %w", what, err)
	}
	return d, nil
}
