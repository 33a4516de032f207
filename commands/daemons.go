package commands

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newDaemonsCommand(opts *options) *cobra.Command {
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
		newDaemonsForgetCommand(opts), newDaemonsAlertsCommand(opts))
	return cmd
}

func newDaemonsListCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List archive daemons",
		Example: `  signalbox daemons list
  signalbox daemons list --json`,
		RunE: runList(opts, listing[shape.Daemon]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Daemon], error) {
				c := opts.newClient()
				return fetchAll[shape.Daemon](cmd.Context(), c, "/daemons", nil)
			},
			header: []string{"NAME", "STATE", "ROLE", "SOFTWARE", "LAST SEEN", "FROM", "ID"},
			row: func(r shape.Daemon) []string {
				return []string{r.Name, r.State, words(r.Role), r.Software, opts.out.when(&r.LastSeenAt), dash(r.Remote), r.ID}
			},
		}),
	}
}

func newDaemonsShowCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "show DAEMON",
		Short: "Show a daemon's capabilities, storage, inventory age and open alerts",
		Example: `  signalbox daemons show nas
  signalbox daemons show 5d0c --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeEach(opts.completeDaemons()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, daemon, err := opts.archiveClient(cmd.Context(), kindDaemon, args[0])
			if err != nil {
				return err
			}
			var d record[shape.DaemonDetail]
			if err := c.get(cmd.Context(), apiPath("daemons", daemon.ID), nil, &d); err != nil {
				return err
			}
			return opts.print(newDoc("daemon", d), func() error { return opts.showDaemon(&d.V) })
		},
	}
}

func (o *options) showDaemon(d *shape.DaemonDetail) error {
	skew := ""
	if d.ClockSkewMS >= 1000 || d.ClockSkewMS <= -1000 {
		skew = fmt.Sprintf("%+.1fs", float64(d.ClockSkewMS)/1000)
	}
	err := o.out.facts([2]string{"name", d.Name}, [2]string{"id", d.ID}, [2]string{"state", d.State}, [2]string{"role", words(d.Role)},
		[2]string{"software", d.Software}, [2]string{"protocol", d.Version}, [2]string{"from", d.Remote},
		[2]string{"connected", yesNo(d.Attached)}, [2]string{"registered", o.out.when(&d.RegisteredAt)}, [2]string{"last seen", o.out.when(&d.LastSeenAt)},
		[2]string{"offline since", o.out.when(d.OfflineAt)}, [2]string{"clock is off by", skew}, [2]string{"known since", o.out.when(&d.FirstSeenAt)},
		[2]string{"generation", itoa(d.Generation)}, [2]string{"can", strings.Join(d.Capabilities, ", ")})
	if err != nil {
		return err
	}
	o.showPeerNotes(d.Notes)
	if len(d.Storage) > 0 {
		o.out.text("")
		if err := o.storageTable(d.Storage); err != nil {
			return err
		}
	}
	if len(d.Views) > 0 {
		o.out.text("")
		rows := make([][]string, 0, len(d.Views))
		for _, v := range d.Views {
			rows = append(rows, []string{words(v.Scope), itoa(v.Entries), o.out.when(&v.CommittedAt)})
		}
		if err := o.out.table([]string{"INVENTORY", "ENTRIES", "AS OF"}, rows); err != nil {
			return err
		}
	}
	if len(d.Alerts) > 0 {
		o.out.text("")
		return o.alertTable(d.Alerts)
	}
	return nil
}

func (o *options) alertTable(alerts []shape.Alert) error {
	rows := make([][]string, 0, len(alerts))
	for _, a := range alerts {
		about := "-"
		switch {
		case a.JobID != nil:
			about = "job " + *a.JobID
		case a.DaemonID != nil:
			about = "daemon " + *a.DaemonID
		}
		rows = append(rows, []string{itoa(a.ID), words(a.Kind), a.Detail, about, itoa(a.Times), o.out.when(&a.LastAt), o.out.when(a.ClearedAt)})
	}
	return o.out.table([]string{"ALERT", "KIND", "DETAIL", "ABOUT", "TIMES", "LAST", "CLOSED"}, rows)
}

func newDaemonsForgetCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:   "forget DAEMON",
		Short: "Remove an unused daemon from the list",
		Long: `Remove an unused daemon and its inventory from the list. It must be offline, and no active job or route may use it.
Its past jobs are kept. It can register again.`,
		Example: `  signalbox daemons forget old-nas --yes
  signalbox daemons forget 5d0c --yes --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeEach(opts.completeDaemons()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, daemon, err := opts.archiveClient(cmd.Context(), kindDaemon, args[0])
			if err != nil {
				return err
			}
			if err := confirm.ask(opts, fmt.Sprintf("Forget daemon %s and its inventory?", daemon.Name)); err != nil {
				return err
			}
			if err := c.do(cmd.Context(), http.MethodDelete, apiPath("daemons", daemon.ID), nil, nil, nil); err != nil {
				return err
			}
			doc := newDoc("daemon_id", daemon.ID).with("forgotten", true)
			return opts.print(doc, opts.out.line("daemon %s forgotten", oneLine(daemon.Name)))
		},
	}
	confirm.add(cmd)
	return cmd
}

// alerts reads the newest alerts: all of them, or more than limit.
func (c *client) alerts(ctx context.Context, cleared bool, limit int) (all []record[shape.Alert], err error) {
	for q := (shape.AlertsQuery{Cleared: cleared, Limit: 500}); len(all) <= limit; q.Before = all[len(all)-1].V.ID {
		var some []record[shape.Alert]
		err = c.get(ctx, "/alerts", bind.Values(q), &some)
		if err != nil || len(some) == 0 || q.Before != 0 && some[0].V.ID >= q.Before { // an older server ignores before
			break
		}
		all = append(all, some...)
	}
	return all, err
}

func newDaemonsAlertsCommand(opts *options) *cobra.Command {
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
		RunE: runList(opts, listing[shape.Alert]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Alert], error) {
				if limit < 1 {
					return nil, usagef("--limit: must be at least 1, got %d", limit)
				}
				c := opts.newClient()
				alerts, err := c.alerts(cmd.Context(), all, limit)
				return onePage(limitRows(opts, alerts, limit), err)
			},
			show: opts.alertTable,
		}),
	}
	show.Flags().BoolVar(&all, "all", false, "include closed ones")
	show.Flags().IntVar(&limit, "limit", 50, "maximum number of rows")
	dismiss := &cobra.Command{
		Use:   "dismiss ALERT",
		Short: "Dismiss an alert; it is raised again if the cause recurs",
		Example: `  signalbox daemons alerts dismiss 12
  signalbox daemons alerts dismiss 12 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := strconv.ParseUint(args[0], 10, 63); err != nil {
				return usagef("%q is not an alert: use the number from the list", args[0])
			}
			c := opts.newClient()
			if err := c.post(cmd.Context(), apiPath("alerts", args[0], "dismiss"), nil, nil); err != nil {
				return err
			}
			return opts.print(newDoc("alert", args[0]).with("dismissed", true), opts.out.line("alert %s dismissed", args[0]))
		},
	}
	cmd.AddCommand(show, dismiss)
	return cmd
}
