package admin

import (
	"fmt"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func newBackupsTakeOverCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "take-over",
		Short: "Make this server the owner of the off-site backups again",
		Long: `A server that finds another owner in its bucket stops its backups, schedules, rules, policies and purges. This command
makes the running server the owner and resumes them. The other server stops at its next check, usually within a minute.
It also decides between a server and its clone: run it on the one to keep.

No data moves between the two. As after a restore, work that came due meanwhile is held, and an admin must review access.`,
		Example: `  signalbox backups take-over
  signalbox backups take-over --yes`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			u, err := newUpkeep(opts, cmd)
			if err != nil {
				return err
			}
			if err := confirm.Ask(opts, "Take over from the other server? Changes that were made there, such as revocations, are lost."); err != nil {
				return err
			}
			var taken shape.TakeOver
			if err := u.client.Post(cmd.Context(), "/backups/offsite/take-over", nil, &taken); err != nil {
				return err
			}
			return opts.Print(cli.Doc("take_over", taken), func() error {
				opts.Out.Text("this server has taken over from %s", cli.OneLine(taken.FromHost))
				opts.Out.Say("run `signalbox backups create` now: this server's last off-site backup may be old")
				opts.Out.Say("then see `signalbox held list`, check who has access, and run `signalbox db review`")
				return nil
			})
		},
	}
	confirm.Add(cmd)
	return cmd
}

// offsiteLine is "" if off-site backups are off.
func offsiteLine(o *cli.Options, s *shape.OffsiteStatus) string {
	if s == nil {
		return ""
	}
	if s.Stopped {
		return "stopped: another server has taken over"
	}
	line := "none yet"
	if s.LastAt != nil {
		line = "last " + o.Out.Relative(s.LastAt)
	}
	if s.TestedAt != nil {
		line += ", restore tested " + o.Out.Relative(s.TestedAt)
	}
	if s.Pending > 0 {
		line += fmt.Sprintf(", %d to send", s.Pending)
	}
	if s.Problem != nil {
		line = "failing; " + line
	}
	return line
}

func showOffsiteBackups(o *cli.Options, all *shape.OffsiteBackups) error {
	if all == nil {
		return nil
	}
	o.Out.Text("\noff-site, in %s: %s", cli.OneLine(all.Location), offsiteLine(o, &all.Status))
	if p := all.Status.Problem; p != nil {
		o.Out.Text("%s", cli.OneLine(*p))
	}
	if len(all.Items) == 0 {
		return nil
	}
	var rows [][]string
	for _, b := range all.Items {
		kind := backupKind(b.Scheduled, b.Abandoned)
		if b.Damaged {
			kind = "damaged"
		} else if b.Foreign {
			kind += ", another server's"
		}
		rows = append(rows, []string{o.Out.When(b.CreatedAt), cli.BytesText(b.SizeBytes), kind, b.ID})
	}
	return o.Out.Table([]string{"CREATED", "SIZE", "KIND", "ID"}, rows)
}
