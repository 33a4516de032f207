package archive

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"signalbox/appliance/archive"
	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/commands/cli"
)

// backupEnd are the flags of daemon join for the daemon of a directory that is backed up, or of a destination.
type backupEnd struct {
	folder, destination string
	takeOver            bool
}

func (e *backupEnd) addFlags(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&e.folder, "folder", "", "directory that is to be backed up; see \"signalbox folders\"")
	f.StringVar(&e.destination, "destination", "", "directory that is to hold backups")
	f.BoolVar(&e.takeOver, "take-over", false, "use that directory although it belongs to another daemon, which then loses it")
	for _, other := range []string{"content", "qbittorrent", "transmission", "disk"} {
		cmd.MarkFlagsMutuallyExclusive("folder", other)
		cmd.MarkFlagsMutuallyExclusive("destination", other)
	}
	cmd.MarkFlagsMutuallyExclusive("folder", "destination")
}

// path is "" for any other daemon.
func (e *backupEnd) path() string { return cmp.Or(e.folder, e.destination) }

// checkOwner refuses a directory that another daemon has marked. c is the configuration of an earlier run, or nil.
func (e *backupEnd) checkOwner(c *daemonconfig.Config) error {
	if daemonhost.IsBackupCopy(e.path()) {
		return &cli.ExitError{Code: cli.ExitConflict, Msg: e.path() + " is the copy of a backup, and its old versions depend on its mark",
			Hint: "to work on these files, restore them with `signalbox versions restore PATH`, or copy them without .archive-control"}
	}
	if owner := daemonhost.OwnerOf(e.path()); owner != "" && !e.takeOver && (c == nil || owner != c.ClientID) {
		return &cli.ExitError{Code: cli.ExitConflict, Msg: e.path() + " belongs to another daemon, of this machine or another",
			Hint: "if you set it up under another machine name (see `signalbox folders list`), use that name: folders add --machine NAME. " +
				"If the directory was renamed, moved or copied, or that daemon is no longer used, repeat the command with --take-over"}
	}
	return nil
}

// existingDirectory makes a typed path absolute. A missing directory is not created: its disk may only be unmounted.
func existingDirectory(what, typed string) (string, error) {
	if err := cli.CheckPath(what, typed); err != nil {
		return "", err
	}
	path, err := filepath.Abs(typed)
	if err == nil && !isDirectory(path) {
		err = cli.Usagef("%s: there is no directory %s; create it, or mount its disk", what, path)
	}
	return path, err
}

// nameBackupEnd checks the directory, and names the daemon after it unless the link or a flag has.
func (j *join) nameBackupEnd() (err error) {
	flag, path := "--folder", &j.end.folder
	if j.end.destination != "" {
		flag, path = "--destination", &j.end.destination
	}
	if *path == "" {
		if j.end.takeOver {
			return cli.Usagef("--take-over needs --folder or --destination")
		}
		return nil
	}
	if *path, err = existingDirectory(flag, *path); err != nil {
		return err
	}
	if archive.NamesOtherPath(j.link.Name, *path) {
		return cli.Usagef("%s: the link was made for another directory than %s", flag, *path)
	}
	if j.link.Name == "" && j.in.name == "" {
		dir, err := archive.NewDirectory(archive.ThisMachine(), *path)
		if err != nil {
			return cli.Usagef("%s: %w", flag, err)
		}
		j.in.name = dir.DaemonName()
	}
	return nil
}

// planBackupEnd turns the directory into the flags of a new configuration, or checks that the existing one is for it.
func (j *join) planBackupEnd() error {
	e, in, c := &j.end, &j.in, j.existing
	if e.path() == "" {
		return nil
	}
	isFolder := func(r daemonconfig.Root) bool { return r.Kind == daemonconfig.Content && r.Path == e.folder }
	if c != nil && (c.Destination != e.destination || e.folder != "" && !slices.ContainsFunc(c.Roots, isFolder)) {
		return &cli.ExitError{Code: cli.ExitConflict, Msg: j.file + " is for another directory, and was left as it is", Hint: "remove it if it is no longer used"}
	}
	if err := e.checkOwner(c); err != nil {
		return err
	}
	in.destination = e.destination
	if e.folder != "" {
		in.content = []string{archive.RootIDOf(in.name) + "=" + e.folder}
	}
	if e.folder != "" && unix.Access(e.folder, unix.W_OK) != nil && len(in.outbox) == 0 {
		in.role, in.outbox = "source", []string{string(daemonconfig.Outbox) + "=" + j.beside("-outbox")}
	}
	if in.listen.Address == daemonconfig.ListenAuto && len(in.listen.Advertise) == 0 {
		in.listen.Address = j.backupListenAddress()
	}
	return nil
}

// backupListenAddress opens no more than is needed: a folder's daemon dials the destination's.
func (j *join) backupListenAddress() string {
	switch {
	case j.end.folder != "":
		return daemonconfig.ListenOff
	case j.link.LocalOnly():
		return "127.0.0.1:0"
	}
	return daemonconfig.ListenAuto
}

// checkBackupEnd takes the directory over if that was asked for, and reports only what is wrong.
func (j *join) checkBackupEnd(ctx context.Context, c *daemonconfig.Config) error {
	j.keepOutOfSyncthing()
	j.keepOutOfGit()
	if j.end.takeOver {
		root := archive.RootIDOf(c.Name)
		if j.end.destination != "" {
			root = daemonconfig.DestinationID
		}
		if _, err := daemonhost.TakeOver(c, root); err != nil {
			return err
		}
	}
	j.inspect(ctx, c)
	for _, f := range j.findings {
		if !f.OK {
			return fmt.Errorf("%s cannot be used: %s", j.end.path(), f.Text)
		}
	}
	return nil
}
