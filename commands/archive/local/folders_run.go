package local

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/loop"
	archivecmd "signalbox/commands/archive"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newFoldersRunCommand(opts *cli.Options) *cobra.Command {
	var machine archivecmd.ThisMachine
	cmd := &cobra.Command{
		Use:   "run [[MACHINE:]DIRECTORY]",
		Short: "Back up now, and wait until that is done",
		Long: `Back up one directory, or all, to each of its destinations now, and wait until that is done.

The exit code is 0 only if every one of these backups is then safe, as of this run.`,
		Example: `  signalbox folders run
  signalbox folders run ~/Documents --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, c := cmd.Context(), opts.Client()
			before, err := chooseFolders(ctx, c, &machine, args)
			if err != nil {
				return err
			}
			after, err := runFolders(ctx, opts, c, before)
			if err != nil {
				return err
			}
			if err := opts.Print(cli.Doc("folders", after), func() error { return showFolders(opts, cli.Values(after)) }); err != nil {
				return err
			}
			unsafe := slices.DeleteFunc(before, func(was shape.Folder) bool {
				return slices.ContainsFunc(cli.Values(after), func(is shape.Folder) bool {
					return is.ID == was.ID && is.AsOf != nil && (was.AsOf == nil || is.AsOf.Std().After(was.AsOf.Std()))
				})
			})
			if len(unsafe) > 0 {
				return cli.Exitf(cli.ExitFailed, "%s as of now", human.Plural(len(unsafe), "backup is not safe", "backups are not safe"))
			}
			return nil
		},
	}
	machine.AddFlag(cmd, opts)
	return cmd
}

// chooseFolders returns the backups of the directory that is named, or all.
func chooseFolders(ctx context.Context, c *cli.Client, machine *archivecmd.ThisMachine, args []string) ([]shape.Folder, error) {
	if len(args) > 0 {
		_, found, err := findFolders(ctx, c, machine, args[0], "")
		return found, err
	}
	rows, err := archivecmd.ListFolders(ctx, c, false)
	if err == nil && len(rows) == 0 {
		err = cli.NotFound("no directory is backed up; add one with `signalbox folders add DIRECTORY --to DESTINATION`")
	}
	return cli.Values(rows), err
}

// runFolders also waits while a run is being tried again.
func runFolders(ctx context.Context, o *cli.Options, c *cli.Client, chosen []shape.Folder) (rows []cli.Record[shape.Folder], err error) {
	var body shape.FolderCheck
	for _, f := range chosen {
		body.IDs = append(body.IDs, shape.UUID(f.ID))
	}
	for err = archivecmd.Patiently(c).Post(ctx, archivecmd.FoldersPath+"/check", body, &rows); err == nil; rows, err = archivecmd.ListFolders(ctx, c, false) {
		rows = slices.DeleteFunc(rows, func(f cli.Record[shape.Folder]) bool { return !slices.Contains(body.IDs, shape.UUID(f.V.ID)) })
		if !slices.ContainsFunc(cli.Values(rows), func(f shape.Folder) bool { return f.Running }) {
			break
		}
		if !loop.Sleep(ctx, clock.System(), o.RetryDelay) {
			return nil, ctx.Err()
		}
	}
	return rows, err
}
