package archive

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/appliance/archive"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewDaemonsCommand builds `signalbox daemons`.
func NewDaemonsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "daemons",
		Short: "Manage archive daemons and their alerts",
		Long: `Manage archive daemons and their alerts.

A daemon is listed once it has registered. It is named by its name, its id or a unique id prefix.`,
		Example: `  signalbox daemons invite nas
  signalbox daemons list
  signalbox daemons show nas
  signalbox daemons alerts list`,
	}
	cmd.AddCommand(newDaemonsListCommand(opts), newDaemonsShowCommand(opts), newDaemonsInviteCommand(opts),
		newDaemonsAdmitCommand(opts), newDaemonsForgetCommand(opts), newDaemonsAlertsCommand(opts))
	return cmd
}

func newDaemonsListCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List archive daemons",
		Example: `  signalbox daemons list
  signalbox daemons list --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Daemon]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Daemon], error) {
				c := opts.Client()
				return cli.FetchAll[shape.Daemon](cmd.Context(), c, "/daemons", nil)
			},
			Header: []string{"NAME", "STATE", "ROLE", "SOFTWARE", "LAST SEEN", "FROM", "ID"},
			Row: func(r shape.Daemon) []string {
				return []string{r.Name, r.State, words(r.Role), r.Software, opts.Out.When(&r.LastSeenAt), cli.Dash(r.Remote), r.ID}
			},
		}),
	}
}

func newDaemonsShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show DAEMON",
		Short: "Show a daemon's capabilities, storage, inventory age and open alerts",
		Example: `  signalbox daemons show nas
  signalbox daemons show 5d0c --json`,
		ValidArgsFunction: cli.CompleteEach(completeDaemons(opts)),
		RunE: cli.RunOn(opts, findDaemon, func(ctx context.Context, c *cli.Client, daemon shape.Named, _ []string) error {
			var d cli.Record[shape.DaemonDetail]
			if err := c.Get(ctx, cli.APIPath("daemons", daemon.ID), nil, &d); err != nil {
				return err
			}
			return opts.Print(cli.Doc("daemon", d), func() error { return showDaemon(opts, d.V) })
		}),
	}
}

func showDaemon(o *cli.Options, d shape.DaemonDetail) error {
	skew := ""
	if d.ClockSkewMS >= 1000 || d.ClockSkewMS <= -1000 {
		skew = fmt.Sprintf("%+.1fs", float64(d.ClockSkewMS)/1000)
	}
	err := o.Out.Facts([2]string{"name", d.Name}, [2]string{"id", d.ID}, [2]string{"state", d.State}, [2]string{"role", words(d.Role)},
		[2]string{"software", d.Software}, [2]string{"protocol", d.Version}, [2]string{"from", d.Remote},
		[2]string{"cannot connect", d.CutOff}, [2]string{"cannot work", d.Mismatch},
		[2]string{"connected", cli.YesNo(d.Attached)}, [2]string{"registered", o.Out.When(&d.RegisteredAt)},
		[2]string{"last seen", o.Out.When(&d.LastSeenAt)},
		[2]string{"offline since", o.Out.When(d.OfflineAt)}, [2]string{"clock is off by", skew}, [2]string{"known since", o.Out.When(&d.FirstSeenAt)},
		[2]string{"generation", cli.Itoa(d.Generation)}, [2]string{"can", strings.Join(d.Capabilities, ", ")})
	if err != nil {
		return err
	}
	o.ShowPeerNotes(d.Notes)
	if len(d.Storage) > 0 {
		o.Out.Text("")
		if err := storageTable(o, d.Storage); err != nil {
			return err
		}
	}
	rows := make([][]string, 0, len(d.Views))
	for _, v := range d.Views {
		rows = append(rows, []string{words(v.Scope), cli.Itoa(v.Entries), o.Out.When(&v.CommittedAt)})
	}
	if err := o.Out.Section([]string{"INVENTORY", "ENTRIES", "AS OF"}, rows); err != nil {
		return err
	}
	if len(d.Alerts) > 0 {
		o.Out.Text("")
		return alertTable(o, d.Alerts)
	}
	return nil
}

func alertTable(o *cli.Options, alerts []shape.Alert) error {
	rows := make([][]string, 0, len(alerts))
	for _, a := range alerts {
		about := "-"
		switch {
		case a.JobID != nil:
			about = "job " + *a.JobID
		case a.DaemonID != nil:
			about = "daemon " + *a.DaemonID
		}
		rows = append(rows, []string{cli.Itoa(a.ID), words(a.Kind), a.Detail, about, cli.Itoa(a.Times), o.Out.When(&a.LastAt), o.Out.When(a.ClearedAt)})
	}
	if err := o.Out.Table([]string{"ALERT", "KIND", "DETAIL", "ABOUT", "TIMES", "LAST", "CLOSED"}, rows); err != nil {
		return err
	}
	sayHowToClose(o, alerts)
	return nil
}

// sayHowToClose is for the alerts that report a past event, and so never close by themselves.
func sayHowToClose(o *cli.Options, alerts []shape.Alert) {
	var numbers []string
	for _, a := range alerts {
		if a.ClearedAt == nil && a.JobID == nil && archive.AlertKind(a.Kind).IsMismatch() {
			numbers = append(numbers, cli.Itoa(a.ID))
		}
	}
	if len(numbers) > 0 {
		o.Out.Say("The server has caught up with the daemons, and `signalbox status` names any job that it had to hold.")
		o.Out.Say("If you know that a database was restored, replaced or lost, run: signalbox daemons alerts dismiss %s", strings.Join(numbers, " "))
	}
}

func newDaemonsForgetCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "forget DAEMON",
		Short: "Remove an unused daemon from the list",
		Long: `Remove an unused daemon and its inventory from the list. No active job or route may use it. Its past jobs are kept.

The daemon is refused from then on. Since it still has the token, every new daemon then needs "daemons invite" or "daemons admit".`,
		Example: `  signalbox daemons forget old-nas --yes
  signalbox daemons forget 5d0c --yes --json`,
		ValidArgsFunction: cli.CompleteEach(completeDaemons(opts)),
		RunE: cli.RunOn(opts, findDaemon, func(ctx context.Context, c *cli.Client, daemon shape.Named, _ []string) error {
			if err := confirm.Ask(opts, fmt.Sprintf("Forget daemon %s and its inventory?", daemon.Name)); err != nil {
				return err
			}
			if err := c.Do(ctx, http.MethodDelete, cli.APIPath("daemons", daemon.ID), nil, nil, nil); err != nil {
				return err
			}
			doc := cli.Doc("daemon_id", daemon.ID).With("forgotten", true)
			return opts.Print(doc, opts.Out.Line("daemon %s forgotten", cli.OneLine(daemon.Name)))
		}),
	}
	confirm.Add(cmd)
	return cmd
}

// fetchAlerts reads the newest alerts: all of them, or more than limit.
func fetchAlerts(ctx context.Context, c *cli.Client, cleared bool, limit int) (all []cli.Record[shape.Alert], err error) {
	for q := (shape.AlertsQuery{Cleared: cleared, Limit: 500}); len(all) <= limit; q.Before = all[len(all)-1].V.ID {
		var some []cli.Record[shape.Alert]
		err = c.Get(ctx, "/alerts", bind.Values(q), &some)
		if err != nil || len(some) == 0 {
			break
		}
		all = append(all, some...)
	}
	return all, err
}

func newDaemonsAlertsCommand(opts *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "alerts",
		Short: "List and dismiss archive alerts",
		Example: `  signalbox daemons alerts list
  signalbox daemons alerts dismiss 12`,
	}
	var (
		all   bool
		limit int
	)
	show := &cobra.Command{
		Use:   "list",
		Short: "List open alerts, newest first",
		Example: `  signalbox daemons alerts list
  signalbox daemons alerts list --all --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Alert]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Alert], error) {
				if limit < 1 {
					return nil, cli.Usagef("--limit: must be at least 1, got %d", limit)
				}
				c := opts.Client()
				alerts, err := fetchAlerts(cmd.Context(), c, all, limit)
				return cli.OnePage(cli.LimitRows(opts, alerts, limit), err)
			},
			Show: func(alerts []shape.Alert) error { return alertTable(opts, alerts) },
		}),
	}
	show.Flags().BoolVar(&all, "all", false, "include closed ones")
	show.Flags().IntVar(&limit, "limit", 50, "maximum number of rows")
	dismiss := &cobra.Command{
		Use:   "dismiss ALERT...",
		Short: "Dismiss alerts; each is raised again if its cause recurs",
		Example: `  signalbox daemons alerts dismiss 12
  signalbox daemons alerts dismiss 12 13 --json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			for _, number := range args {
				if _, err := strconv.ParseUint(number, 10, 63); err != nil {
					return cli.Usagef("%q is not an alert: use the number from the list", number)
				}
			}
			c := opts.Client()
			for _, number := range args {
				if err := c.Post(cmd.Context(), cli.APIPath("alerts", number, "dismiss"), nil, nil); err != nil {
					return err
				}
			}
			doc, what := cli.Doc("alert", args[0]).With("dismissed", true), "alert"
			if len(args) > 1 {
				doc, what = doc.With("alerts", args), "alerts"
			}
			return opts.Print(doc, opts.Out.Line("%s %s dismissed", what, strings.Join(args, ", ")))
		},
	}
	cmd.AddCommand(show, dismiss)
	return cmd
}
