package local

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
	"signalbox/commands/cli"
)

func newDaemonAcceptCommand(opts *cli.Options, flag *string) *cobra.Command {
	var empty bool
	cmd := &cobra.Command{
		Use:   "accept ROOT|DIRECTORY",
		Short: "Mark a root as this daemon's, after its disk was moved here or its owner file was removed",
		Long: `Mark a root as this daemon's. Its owner file, in .archive-control or root.state_dir, has the ids of the root and of its daemon. A
daemon refuses to start with a disk from another machine, even if the root ids match, and with a root that has lost the file.

If another program has removed .archive-control, this marks the root again and recreates the outbox and receive roots in it;
restart the daemon afterwards. An empty directory may be a mount point without its disk, so it needs --empty.

Take over another daemon's disk only if it stays here. Jobs that the other daemon started on it do not continue, their files in
.archive-control and in outbox and receive roots are not removed, and the other daemon no longer starts with this disk. The
root's id in the configuration must match the one on the disk.

A directory that is backed up, or a destination with all backups in it, is named by its path and needs no --config. With --empty, a
destination's directory is created on a blank disk. With --config, the ROOT "destination" stands for it.`,
		Example: `  signalbox daemon accept media --config nas.toml
  signalbox daemon accept /mnt/backup --empty --json`,
		RunE: func(_ *cobra.Command, args []string) error {
			c, root, err := rootToAccept(opts, *flag, args[0])
			if err != nil {
				return err
			}
			a, err := daemonhost.Accept(c, root, empty)
			if err != nil {
				return err
			}
			return opts.Print(cli.Doc("accepted", a), func() error {
				switch a.Was {
				case a.Daemon:
					_, err = fmt.Fprintf(opts.Stdio.Out, "root %s (%s) already belongs to this daemon\n", a.Root, a.Path)
				case "":
					_, err = fmt.Fprintf(opts.Stdio.Out, "root %s (%s) now belongs to this daemon\n", a.Root, a.Path)
				default:
					_, err = fmt.Fprintf(opts.Stdio.Out, "root %s (%s) now belongs to this daemon; it belonged to daemon %s\n",
						a.Root, a.Path, a.Was)
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&empty, "empty", false, "mark the root although it is empty; make sure that its file system is mounted")
	return cmd
}

// rootToAccept takes a path, which no ID of a root can be, for a directory of this machine's backups.
func rootToAccept(o *cli.Options, config, typed string) (*daemonconfig.Config, string, error) {
	if !strings.Contains(typed, "/") && typed != "." {
		c, err := loadDaemonConfig(o, config)
		return c, typed, err
	}
	member := machineOf(o).at(typed)
	if member == nil {
		return nil, "", cli.NotFound("this machine does not serve %s; `signalbox daemon status` shows what it does", typed)
	}
	return member.Config, member.RootID(), nil
}
