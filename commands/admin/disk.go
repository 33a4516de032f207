package admin

import (
	"errors"
	"net/http"

	"github.com/spf13/cobra"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// NewDiskCommand builds `signalbox disk`.
func NewDiskCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "disk",
		Short:   "Show disk usage and its forecast, and limit the size of history",
		Example: "  signalbox disk show\n  signalbox disk limit auto",
	}
	cmd.AddCommand(newDiskShowCommand(opts), newDiskLimitCommand(opts))
	return cmd
}

func newDiskShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:     "show",
		Short:   "Show what takes the space, how fast it grows, and which retention would fit",
		Example: "  signalbox disk show\n  signalbox disk show --json",
		RunE: func(cmd *cobra.Command, _ []string) error {
			c := opts.Client()
			var s shape.Status
			switch err := c.Get(cmd.Context(), "/status", nil, &s); {
			case err != nil:
				return err
			case s.Disk == nil:
				return cli.Exitf(cli.ExitFailed, "the server is too old to report its disk usage")
			}
			return opts.Print(cli.Doc("disk", s.Disk), func() error {
				var rows [][]string
				for _, p := range s.Disk.Usage {
					rows = append(rows, []string{p.Label, cli.BytesText(p.Bytes)})
				}
				space, forecast, history := diskFacts(s)
				err := opts.Out.Facts(space, forecast, history)
				opts.Out.Text("")
				return errors.Join(err, opts.Out.Table([]string{"USED BY", "SIZE"}, rows))
			})
		},
	}
}

// diskFacts have no values for a server that does not report them.
func diskFacts(s shape.Status) (space, forecast, history [2]string) {
	space[0], forecast[0], history[0] = "disk", "forecast", "history"
	if d := s.Disk; d != nil {
		space[1] = cli.BytesText(s.Store.DiskFreeBytes) + " of " + cli.BytesText(s.Store.DiskBytes) + " free. " + d.UsageText
		forecast[1], history[1] = d.ForecastText, d.History.Text
	}
	return space, forecast, history
}

func newDiskLimitCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "limit LIMIT",
		Short: "Set the size of the database at which the oldest history is deleted",
		Long: `LIMIT is auto, which leaves room for backups and upgrades; a size; or off. At the limit the oldest successful tasks
are deleted first, then other events and failed tasks. Open work, the audit log, messages and archive state always stay.
It asks first if the database is already larger than the limit.`,
		Example: "  signalbox disk limit auto\n  signalbox disk limit 20GiB --yes\n  signalbox disk limit off",
		RunE: func(cmd *cobra.Command, args []string) error {
			c := opts.Client()
			var effect shape.HistoryLimitEffect
			put := func(dryRun bool) error {
				return c.Do(cmd.Context(), http.MethodPut, "/disk/limit", nil, shape.SetHistoryLimit{Limit: args[0], DryRun: dryRun}, &effect)
			}
			if err := put(true); err != nil {
				return err
			}
			if effect.ExcessBytes > 0 {
				if err := confirm.Ask(opts, "Permanently delete up to "+cli.BytesText(effect.ExcessBytes)+" of the oldest history now?"); err != nil {
					return err
				}
			}
			if err := put(false); err != nil {
				return err
			}
			return opts.Print(cli.Doc("limit", effect), func() error {
				if effect.LimitBytes == 0 {
					opts.Out.Text("no size limit: history is deleted only by age")
				} else {
					opts.Out.Text("the oldest history is deleted when the database exceeds %s", cli.BytesText(effect.LimitBytes))
				}
				return nil
			})
		},
	}
	confirm.Add(cmd)
	return cmd
}
