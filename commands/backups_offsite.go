package commands

import (
	"fmt"

	"github.com/spf13/cobra"

	"signalbox/appliance/ops/backup/offsite"
	"signalbox/transport/api/shape"
)

func newBackupsTakeOverCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:   "take-over",
		Short: "Make this server the owner of the off-site backups again",
		Long: `A server that finds another owner in its bucket stops its backups, schedules, rules, policies and purges. This command
makes the running server the owner and resumes them. The other server stops at its next check, usually within a minute.
It also decides between a server and its clone: run it on the one to keep.

No data moves between the two. Work that came due meanwhile runs as after downtime, even if the other server has done it.`,
		Example: `  signalbox backups take-over
  signalbox backups take-over --yes`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			u, err := opts.newUpkeep(cmd)
			if err != nil {
				return err
			}
			if err := confirm.ask(opts, "Take over from the other server? Work that it has done may run again here."); err != nil {
				return err
			}
			var taken shape.TakeOver
			if err := u.client.post(cmd.Context(), "/backups/offsite/take-over", nil, &taken); err != nil {
				return err
			}
			return opts.print(newDoc("take_over", taken), func() error {
				opts.out.text("this server has taken over from %s", oneLine(taken.FromHost))
				opts.out.say("run `signalbox backups create` now: this server's last off-site backup may be old")
				return nil
			})
		},
	}
	confirm.add(cmd)
	return cmd
}

// sayIfReplaced explains, on the server's machine, why what is listed as enabled does not run.
func (o *options) sayIfReplaced() {
	if o.namesRemoteServer() {
		return
	}
	if cfg, err := o.localConfig(); err == nil {
		if s, _ := offsite.SavedStatus(cfg.DataDir); s.Stopped {
			o.out.say("warning: another server has taken over, so this one runs no schedules or policies; see `signalbox status`")
		}
	}
}

// offsiteLine is "" if off-site backups are off.
func (o *options) offsiteLine(s *shape.OffsiteStatus) string {
	if s == nil {
		return ""
	}
	if s.Stopped {
		return "stopped: another server has taken over"
	}
	line := "none yet"
	if s.LastAt != nil {
		line = "last " + o.out.relative(s.LastAt)
	}
	if s.TestedAt != nil {
		line += ", restore tested " + o.out.relative(s.TestedAt)
	}
	if s.Pending > 0 {
		line += fmt.Sprintf(", %d to send", s.Pending)
	}
	if s.Problem != nil {
		line = "failing; " + line
	}
	return line
}

func (o *options) showOffsiteBackups(all *shape.OffsiteBackups) error {
	if all == nil {
		return nil
	}
	o.out.text("\noff-site, in %s: %s", oneLine(all.Location), o.offsiteLine(&all.Status))
	if p := all.Status.Problem; p != nil {
		o.out.text("%s", oneLine(*p))
	}
	if len(all.Items) == 0 {
		return nil
	}
	var rows [][]string
	for _, b := range all.Items {
		kind := backupKind(b.Scheduled)
		if b.Damaged {
			kind = "damaged"
		} else if b.Foreign {
			kind += ", another server's"
		}
		rows = append(rows, []string{o.out.when(b.CreatedAt), bytesText(b.SizeBytes), kind, b.ID})
	}
	return o.out.table([]string{"CREATED", "SIZE", "KIND", "ID"}, rows)
}
