package local

import (
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newDaemonLeaveCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "leave DIRECTORY",
		Short: "Stop serving a directory or a destination of backups",
		Long: `Stop serving a directory or a destination of backups, so that the server can no longer read or write it. The others of this
machine go on. No file in it is touched, and "signalbox daemon join" allows it again.

"signalbox folders remove" does this for a directory of its own machine, and prints this command for another.`,
		Example: `  signalbox daemon leave ~/Documents
  signalbox daemon leave /mnt/backup --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			m := machineOf(opts)
			member := m.at(args[0])
			if member == nil {
				return cli.NotFound("this machine does not serve %s; `signalbox daemon status` shows what it does", args[0])
			}
			if err := m.retire(cmd.Context(), member.Config); err != nil {
				return err
			}
			return opts.Print(cli.Doc("left", shape.Directory(member.Directory)), opts.Out.Line("%s is no longer served", member.Directory))
		},
	}
}
