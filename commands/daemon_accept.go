package commands

import (
	"fmt"

	"github.com/spf13/cobra"

	"signalbox/appliance/daemonconfig"
	"signalbox/appliance/daemonhost"
)

func newDaemonAcceptCommand(opts *options, load func() (*daemonconfig.Config, error)) *cobra.Command {
	return &cobra.Command{
		Use:   "accept ROOT",
		Short: "Take over a root whose disk was moved here from another machine",
		Long: `Take over a root that belongs to another daemon. The file .archive-control/owner in every root has the ids of the root and
of its daemon. A daemon refuses to start with a disk from another machine, even if the root ids match.

Use this only if the disk stays here. Jobs that the other daemon started on it do not continue, their files in
.archive-control and in outbox and receive roots are not removed, and the other daemon no longer starts with this disk. The
root's id in the configuration must match the one on the disk.`,
		Example: `  signalbox daemon accept media --config nas.toml
  signalbox daemon accept media --config nas.toml --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			c, err := load()
			if err != nil {
				return err
			}
			a, err := daemonhost.Accept(c, args[0])
			if err != nil {
				return err
			}
			if opts.json {
				return opts.out.object("accepted", a)
			}
			switch a.Was {
			case a.Daemon:
				_, err = fmt.Fprintf(opts.stdio.Out, "root %s (%s) already belongs to this daemon\n", a.Root, a.Path)
			case "":
				_, err = fmt.Fprintf(opts.stdio.Out, "root %s (%s) now belongs to this daemon\n", a.Root, a.Path)
			default:
				_, err = fmt.Fprintf(opts.stdio.Out, "root %s (%s) now belongs to this daemon; it belonged to daemon %s\n",
					a.Root, a.Path, a.Was)
			}
			return err
		},
	}
}
