package admin

import (
	"github.com/spf13/cobra"

	"signalbox/commands/cli"
)

func newDBReviewCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "review",
		Short: "Confirm that you have reviewed access after the database lost changes",
		Long: `After a recovery, a reverted snapshot or the loss of the write-ahead log, revoked access may work again and deleted messages
may be back. The server needs attention until an admin has checked that and confirmed it with this command.`,
		Example: "  signalbox db review\n  signalbox db review --yes",
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !confirm.Yes {
				opts.Out.Say("check `signalbox users list`, `signalbox apikeys list`, `signalbox sessions list`, `signalbox agents list`, " +
					"`signalbox roomagents list` and the members of private rooms")
			}
			if err := confirm.Ask(opts, "Have you repeated the revocations and deletions that were lost?"); err != nil {
				return err
			}
			if err := opts.Client().Post(cmd.Context(), "/db/review", nil, nil); err != nil {
				return err
			}
			return opts.Print(cli.Doc("reviewed", true), opts.Out.Line("recorded that access was reviewed"))
		},
	}
	confirm.Add(cmd)
	return cmd
}
