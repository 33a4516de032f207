package local

import (
	"context"
	"fmt"
	"net/http"
	"slices"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/fault"
	archivecmd "signalbox/commands/archive"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// folderChange is a command about the backups of one directory.
type folderChange struct {
	*cli.Options
	confirm cli.Confirmation
}

// command changes each backup of the directory, or the one that --to names, and then prints them.
func (x *folderChange) command(verb, short, flags string, change func(context.Context, []shape.Folder) error) *cobra.Command {
	var here archivecmd.ThisMachine
	var to string
	cmd := &cobra.Command{Use: verb + " [MACHINE:]DIRECTORY", Short: short, Args: cobra.ExactArgs(1),
		Example: fmt.Sprintf("  signalbox folders %[1]s ~/Documents%[2]s\n  signalbox folders %[1]s ~/Documents%[2]s --to /mnt/backup --yes --json", verb, flags),
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, c := cmd.Context(), x.Client()
			_, chosen, err := findFolders(ctx, c, &here, args[0], to)
			if err != nil {
				return err
			}
			if err := change(ctx, chosen); err != nil {
				return err
			}
			rows, err := archivecmd.ListFolders(ctx, c, false)
			if err != nil {
				return err
			}
			rows = slices.DeleteFunc(rows, func(f cli.Record[shape.Folder]) bool { return f.V.From != chosen[0].From })
			return x.Print(cli.Doc("folders", rows), nil)
		}}
	cmd.Flags().StringVar(&to, "to", "", "only its backup to this destination")
	here.AddFlag(cmd, x.Options)
	x.confirm.Add(cmd)
	return cmd
}

func (x *folderChange) done(format string, args ...any) {
	x.Out.Tell("%s", cli.OneLine(fmt.Sprintf(format, args...)))
}

func newFoldersUpdateCommand(opts *cli.Options) *cobra.Command {
	x, flags := &folderChange{Options: opts}, &archivecmd.PolicyFlags{}
	cmd := x.command("update", "Change how often a directory is backed up, what is ignored, and what is kept", " --keep-versions 90d",
		func(ctx context.Context, chosen []shape.Folder) error {
			for _, f := range chosen {
				if err := x.update(ctx, f, flags); err != nil {
					return err
				}
				x.done("the backup of %s to %s is changed", f.From, f.To)
			}
			return nil
		})
	flags.AddForBackups(cmd, opts)
	cmd.MarkFlagsOneRequired("every", "hours", "ignore", "ignore-file", "keep-versions", "keep-deleted", "keep-free", "refresh-limit")
	return cmd
}

// update asks only if the server says that more could expire.
func (x *folderChange) update(ctx context.Context, f shape.Folder, flags *archivecmd.PolicyFlags) error {
	c := x.Client()
	var p shape.ArchivePolicy
	if err := c.Get(ctx, archivecmd.PolicyPath(f.ID), nil, &p); err != nil {
		return err
	}
	if err := flags.Apply(ctx, c, &p.Rule); err != nil {
		return err
	}
	save := func(confirmed bool) error {
		return c.Do(ctx, http.MethodPut, archivecmd.PolicyPath(f.ID), nil, shape.ArchivePolicyChange{Rule: p.Rule, Confirm: confirmed}, nil)
	}
	err := save(x.confirm.Yes)
	if fault.Is(err, fault.Conflict) && !x.confirm.Yes {
		if err = x.confirm.Ask(x.Options, fmt.Sprintf("Old versions of %s in %s could then expire. Save the change?", f.From, f.To)); err == nil {
			err = save(true)
		}
	}
	return err
}

func newFoldersApproveCommand(opts *cli.Options) *cobra.Command {
	x := &folderChange{Options: opts}
	return x.command("approve", "Say that a large change is yours, so that the copies follow it", "", func(ctx context.Context, chosen []shape.Folder) error {
		i := slices.IndexFunc(chosen, func(f shape.Folder) bool { return f.Held }) // one approval reaches the other destinations
		if i < 0 {
			return cli.NotFound("no change to %s waits for approval", chosen[0].From)
		}
		f, c := chosen[i], x.Client()
		held, err := archivecmd.HeldContent(ctx, c, f.ID, nil)
		if err != nil {
			return err
		}
		change := held[0].Held[0]
		x.Out.Say("%s", cli.OneLine(change.Why))
		if err := x.confirm.Ask(opts, fmt.Sprintf("Is this change to %s yours? The backup keeps the old versions.", f.From)); err != nil {
			return err
		}
		if err := c.Post(ctx, archivecmd.PolicyPath(f.ID, "approve"), shape.RefreshApproval{Previews: []shape.UUID{shape.UUID(change.PreviewID)}}, nil); err != nil {
			return err
		}
		x.done("the change to %s is approved", f.From)
		return nil
	})
}

func newFoldersDismissCommand(opts *cli.Options) *cobra.Command {
	x := &folderChange{Options: opts}
	return x.command("dismiss", "End the alerts about a backup's damage, or about a disk below it that is gone for good", "",
		func(ctx context.Context, chosen []shape.Folder) error {
			for _, f := range chosen {
				x.Out.Say("%s: %s", f.To, cli.OneLine(f.Reason))
			}
			if err := x.confirm.Ask(opts, fmt.Sprintf("Accept what the backup of %s has lost, and the disks that are mounted below it now?", chosen[0].From)); err != nil {
				return err
			}
			for _, f := range chosen {
				if err := x.Client().Post(ctx, archivecmd.PolicyPath(f.ID, "forget"), shape.NoFields{}, nil); err != nil {
					return err
				}
			}
			x.done("the findings about %s are dismissed", chosen[0].From)
			return nil
		})
}
