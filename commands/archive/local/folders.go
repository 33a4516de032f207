package local

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	archivecmd "signalbox/commands/archive"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// NewFoldersCommand builds `signalbox folders`.
func NewFoldersCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "folders",
		Short: "Back up directories to another disk or machine",
		Long: `Back up directories to another disk or machine. The copy is plain files at DESTINATION/MACHINE/DIRECTORY. It follows your
edits every hour, and old versions are kept; "signalbox versions" brings them back.`,
		Example: `  signalbox folders add ~/Documents --to /mnt/backup
  signalbox folders add ~/Documents --to nas:/volume1/backup
  signalbox folders list`,
	}
	cmd.AddCommand(newFoldersAddCommand(opts), newFoldersListCommand(opts), newFoldersRunCommand(opts), newFoldersRecoverCommand(opts),
		newFoldersUpdateCommand(opts), newFoldersApproveCommand(opts), newFoldersDismissCommand(opts), newFoldersRemoveCommand(opts))
	return cmd
}

func newFoldersListCommand(opts *cli.Options) *cobra.Command {
	var rescan bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "Show whether each directory is safe",
		Long: `Show each directory that is backed up as safe, copying, waiting, at risk or lost, with the reason.

Safe means that, at the time shown, another disk had a verified copy of all that the directory had. Directories are checked every
hour, or now with --rescan.`,
		Example: `  signalbox folders list
  signalbox folders list --rescan --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			rows, err := archivecmd.ListFolders(cmd.Context(), opts.Client(), rescan)
			if err != nil {
				return err
			}
			return opts.Print(cli.Doc("folders", rows), func() error { return showFolders(opts, cli.Values(rows)) })
		},
	}
	cmd.Flags().BoolVar(&rescan, "rescan", false, "back the directories up first, and wait up to 20 seconds for that")
	return cmd
}

func showFolders(o *cli.Options, list []shape.Folder) error {
	if len(list) == 0 {
		o.Out.Say("no directory is backed up; add one with `signalbox folders add DIRECTORY --to DESTINATION`")
		return nil
	}
	rows := make([][]string, len(list))
	for i, f := range list {
		state := strings.ReplaceAll(f.State, "_", " ")
		if f.AsOf != nil {
			state += " as of " + o.Out.Relative(f.AsOf)
		}
		history := "-"
		if f.HistoryBytes != nil {
			history = archivecmd.SizeText(*f.HistoryBytes)
		}
		rows[i] = []string{f.From.String(), f.To.String(), archivecmd.SizeText(f.Bytes), history, state, f.Reason}
	}
	if err := o.Out.Table([]string{"DIRECTORY", "DESTINATION", "SIZE", "HISTORY", "STATE", "WHY"}, rows); err != nil {
		return err
	}
	for _, hint := range folderHints(list) {
		o.Out.Say("%s", cli.OneLine(hint))
	}
	return nil
}

// folderHints says each thing once, although several backups share a directory or a destination.
func folderHints(list []shape.Folder) (hints []string) {
	add := func(hint string) {
		if !slices.Contains(hints, hint) {
			hints = append(hints, hint)
		}
	}
	for _, f := range list {
		if f.Next != nil {
			add("for " + f.From.String() + ", run: " + *f.Next)
		}
		for _, advice := range f.Advice {
			add(advice)
		}
	}
	for _, f := range list {
		if f.Restore != nil {
			add("if the held change is damage, as from ransomware, do not approve it, but run: " + *f.Restore)
		}
	}
	return hints
}
