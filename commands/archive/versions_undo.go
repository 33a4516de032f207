package archive

import (
	"context"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newVersionsUndoCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:     "undo ID",
		Short:   "Put back the files that a restore has replaced or removed",
		Example: "  signalbox versions undo 0193a2b4c5d6\n  signalbox versions undo 0193a2b4c5d6 --yes --json",
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return cli.Usagef("ID: is empty")
			}
			var r shape.Restore
			if err := opts.Client().Get(cmd.Context(), RestoresPath+cli.APIPath(args[0]), nil, &r); err != nil {
				return err
			}
			return undoRestore(cmd.Context(), opts, &confirm, &r, true)
		},
	}
	confirm.Add(cmd)
	return cmd
}

func undoRestore(ctx context.Context, o *cli.Options, confirm *cli.Confirmation, r *shape.Restore, watch bool) error {
	if err := confirm.Ask(o, "Undo the restore of "+r.Path+"? The files that it replaced come back, and those that it brought "+
		"move to .archive-control/restores."); err != nil {
		return err
	}
	return turnRestore(ctx, o, o.Client(), r.ID, "undo", watch)
}
