package commands

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func newRoutesCommand(opts *options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "routes",
		Short: "Manage the routes that transfer files between daemons",
		Long: `Manage the routes that transfer files between daemons.

A route is tested before it is used: the source writes a probe file, and the target must find it. A route is named
by its name, its id or a unique id prefix.`,
		Example: `  signalbox routes create nas-to-attic --from nas --to attic
  signalbox routes test nas-to-attic
  signalbox routes list`,
	}
	cmd.AddCommand(newRoutesCreateCommand(opts), newRoutesListCommand(opts), newRoutesShowCommand(opts), newRoutesTestCommand(opts),
		newRoutesSetCommand(opts), newRoutesRemoveCommand(opts))
	return cmd
}

// notReady is the exit of a route that cannot carry anything now.
func notReady(r *shape.RouteDetail, code int) error {
	if r.Ready {
		return nil
	}
	exit := exitf(code, "route %s is not ready (%s)", r.Name, r.State)
	if len(r.NotReadyBecause) > 0 {
		exit.msg += ":\n  " + strings.Join(r.NotReadyBecause, "\n  ")
	}
	exit.hint = "`signalbox routes show " + shellQuote(r.Name) + "` shows what each side reported; `signalbox routes test " + shellQuote(r.Name) + "` tries again"
	return exit
}

// learnRoots brings control's list of a daemon's roots up to date: the root of a new route may be new itself. Of a daemon
// that does not answer soon the last list must do, or none if the root is named.
func (o *options) learnRoots(ctx context.Context, c *client, daemon shape.Named, root string, wait time.Duration) error {
	if _, err := o.storage(ctx, c, daemon, &freshness{refresh: true, wait: 10 * time.Second}); err == nil || root != "" {
		return nil
	}
	_, err := o.storage(ctx, c, daemon, &freshness{wait: max(wait, time.Minute)})
	return err
}

func newRoutesCreateCommand(opts *options) *cobra.Command {
	var (
		from, to, sourceRoot, targetRoot, marker, kind string
		ssh                                            sshFlags
		limits                                         routeLimits
		wait                                           time.Duration
	)
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Create a route from one daemon to another, and test its transports",
		Long: `Create a route from one daemon to another. Each transport is tested with a probe file: a directory that both reach, a direct connection
in either direction, rsync over ssh if --ssh is given, and the server as a relay. Jobs use the best one that works, and fall
back to the next if it fails. --kind restricts a route to one kind.

The source writes into one of its outbox roots, and the target fetches the files into one of its receive roots. Where a
daemon has only one, it need not be named. The route is created either way; the exit code is 8 while it is not ready.`,
		Example: `  signalbox routes create nas-to-attic --from nas --to attic
  signalbox routes create box-to-nas --from box --to nas --kind direct --bandwidth 20MB --hours 22:00-06:00
  signalbox routes create box-to-nas --from box --to nas --ssh me@box.example.org --ssh-host-key box-host.pub
  signalbox routes create nas-to-attic --from nas --to attic --source-root outbox --target-root incoming --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if from == "" || to == "" {
				return usagef("--from and --to: name the source and target daemons")
			}
			limited, err := limits.body(cmd)
			if err != nil {
				return err
			}
			login, err := ssh.login()
			if err != nil {
				return err
			}
			ctx := cmd.Context()
			c, source, err := opts.archiveClient(ctx, kindDaemon, from)
			if err != nil {
				return err
			}
			target, err := c.named(ctx, kindDaemon, to)
			if err != nil {
				return err
			}
			if err := opts.learnRoots(ctx, c, source, sourceRoot, wait); err != nil {
				return err
			}
			if err := opts.learnRoots(ctx, c, target, targetRoot, wait); err != nil {
				return err
			}
			body := shape.NewRoute{Name: args[0], Source: shape.UUID(source.ID), Target: shape.UUID(target.ID),
				SourceRoot: sourceRoot, TargetRoot: targetRoot, SharedMarker: marker, SSH: login, RouteLimits: limited,
				Kind: shape.RouteKind(strings.ReplaceAll(kind, "-", "_"))}
			var r record[shape.RouteDetail]
			if err := c.post(ctx, "/routes", body, &r); err != nil {
				return err
			}
			opts.warn(r.V.Warnings)
			if wait > 0 {
				if r, err = opts.awaitRoute(ctx, c, http.MethodGet, apiPath("routes", r.V.ID), wait); err != nil {
					return err
				}
			}
			if err := opts.showRoute(r); err != nil || wait <= 0 {
				return err
			}
			return notReady(&r.V, ExitDegraded)
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "daemon that has the files: name, id or unique id prefix")
	cmd.Flags().StringVar(&to, "to", "", "daemon that gets them: name, id or unique id prefix")
	cmd.Flags().StringVar(&sourceRoot, "source-root", "", "outbox root of the source (default: its only one)")
	cmd.Flags().StringVar(&targetRoot, "target-root", "", "receive root of the target (default: its only one)")
	cmd.Flags().StringVar(&marker, "marker", "", "name under which the target knows the source's directory (default: the outbox root's)")
	cmd.Flags().StringVar(&kind, "kind", "", "automatic, shared_directory, direct, rsync_ssh or relayed (default: automatic; with --marker, shared_directory)")
	limits.add(cmd)
	ssh.add(cmd)
	durationVar(cmd.Flags(), &wait, "wait", 30*time.Second, "how long to wait for the result, up to 2m; 0: do not wait")
	_ = cmd.RegisterFlagCompletionFunc("kind", cobra.FixedCompletions([]string{"automatic", "shared_directory", "direct", "rsync_ssh", "relayed"},
		cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.RegisterFlagCompletionFunc("from", opts.completeDaemons())
	_ = cmd.RegisterFlagCompletionFunc("to", opts.completeDaemons())
	return cmd
}

// awaitRoute asks for a route and lets the server wait for the verdict of its probe.
func (o *options) awaitRoute(ctx context.Context, c *client, method, path string, wait time.Duration) (r record[shape.RouteDetail], err error) {
	seconds := min(max(int(wait/time.Second), 1), 120)
	patient := *c
	patient.timeout = max(c.timeout, time.Duration(seconds)*time.Second+c.timeout/2)
	if o.stdio.IsTerminal {
		o.out.say("waiting for the result, up to %ds", seconds)
	}
	return r, patient.do(ctx, method, path, bind.Values(shape.WaitQuery{Wait: shape.WaitSeconds(seconds)}), nil, &r)
}

func newRoutesListCommand(opts *options) *cobra.Command {
	var removed bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List routes",
		Example: `  signalbox routes list
  signalbox routes list --removed --json`,
		RunE: runList(opts, listing[shape.Route]{
			fetch: func(cmd *cobra.Command, _ []string) (*page[shape.Route], error) {
				c := opts.newClient()
				query := bind.Values(shape.RoutesQuery{IncludeRemoved: removed})
				return fetchAll[shape.Route](cmd.Context(), c, "/routes", query)
			},
			header: []string{"NAME", "STATE", "WAY", "KIND", "ID", "NOT READY BECAUSE"},
			row: func(r shape.Route) []string {
				why := ""
				if len(r.NotReadyBecause) > 0 {
					why = r.NotReadyBecause[0]
				}
				return []string{r.Name, r.State, r.Source.Daemon + " → " + r.Target.Daemon, routeKindText(r), r.ID, truncate.FitRunes(why, 80)}
			},
		}),
	}
	cmd.Flags().BoolVar(&removed, "removed", false, "include removed ones")
	return cmd
}

func newRoutesShowCommand(opts *options) *cobra.Command {
	return &cobra.Command{
		Use:   "show ROUTE",
		Short: "Show one route: both sides, what they reported, and what keeps it from being ready",
		Example: `  signalbox routes show nas-to-attic
  signalbox routes show 5d0c --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeEach(opts.completeRoutes()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, id, err := opts.archiveClient(cmd.Context(), kindRoute, args[0])
			if err != nil {
				return err
			}
			var r record[shape.RouteDetail]
			if err := c.get(cmd.Context(), apiPath("routes", id.ID), nil, &r); err != nil {
				return err
			}
			return opts.showRoute(r)
		},
	}
}

func (o *options) showRoute(r record[shape.RouteDetail]) error {
	return o.print(newDoc("route", r), func() error {
		err := o.out.facts([2]string{"name", r.V.Name}, [2]string{"id", r.V.ID}, [2]string{"kind", routeKindText(r.V.Route)}, [2]string{"state", r.V.State},
			[2]string{"ssh", sshText(r.V.SSH)},
			[2]string{"bandwidth", bandwidthText(r.V.Bandwidth)}, [2]string{"hours", o.hoursText(r.V.Route)},
			[2]string{"source listens at", strings.Join(r.V.Source.Addresses, ", ")}, [2]string{"target listens at", strings.Join(r.V.Target.Addresses, ", ")},
			[2]string{"marker", text(r.V.SharedMarker)}, [2]string{"created", o.out.when(&r.V.CreatedAt)}, [2]string{"removed", o.out.when(r.V.RemovedAt)})
		if err != nil {
			return err
		}
		for _, why := range r.V.NotReadyBecause {
			o.out.text("not ready: %s", oneLine(why))
		}
		if err := o.showWays(r.V.Route); err != nil {
			return err
		}
		o.out.text("")
		rows := [][]string{}
		for i, s := range []shape.RouteSide{r.V.Source, r.V.Target} {
			state := dash(s.State)
			if s.Quarantined {
				state += ", in quarantine"
			}
			rows = append(rows, []string{[]string{"source", "target"}[i], s.Daemon, onlineText(s.Online), s.RootID, state, o.out.when(s.UpdatedAt), dash(s.Error.String())})
		}
		if err := o.out.table([]string{"SIDE", "DAEMON", "DAEMON IS", "ROOT", "REPORTS", "LAST", "ERROR"}, rows); err != nil {
			return err
		}
		if len(r.V.Updates) == 0 {
			return nil
		}
		o.out.text("")
		rows = rows[:0]
		for _, u := range r.V.Updates {
			rows = append(rows, []string{o.out.when(&u.At), u.Side, fmt.Sprint(u.Sequence), u.State, dash(u.Error.String())})
		}
		return o.out.table([]string{"REPORT", "SIDE", "NUMBER", "STATE", "ERROR"}, rows)
	})
}

func onlineText(b bool) string {
	if b {
		return "online"
	}
	return "offline"
}

func newRoutesTestCommand(opts *options) *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "test ROUTE",
		Short: "Test a route from both sides and report any problem",
		Long: `Test a route from both sides and report any problem. The exit code is 0 when the route is ready,
1 when it is not, and 7 when there is no result yet.`,
		Example: `  signalbox routes test nas-to-attic
  signalbox routes test nas-to-attic --wait 2m --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeEach(opts.completeRoutes()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, id, err := opts.archiveClient(cmd.Context(), kindRoute, args[0])
			if err != nil {
				return err
			}
			r, err := opts.awaitRoute(cmd.Context(), c, http.MethodPost, apiPath("routes", id.ID, "test"), wait)
			if err != nil {
				return err
			}
			if err := opts.showRoute(r); err != nil {
				return err
			}
			code := ExitFailed
			if r.V.State == "probing" || r.V.State == "provisioning" {
				code = ExitTimeout
			}
			return notReady(&r.V, code)
		},
	}
	durationVar(cmd.Flags(), &wait, "wait", 30*time.Second, "how long to wait for the result, up to 2m")
	return cmd
}

func newRoutesRemoveCommand(opts *options) *cobra.Command {
	var confirm confirmation
	cmd := &cobra.Command{
		Use:   "remove ROUTE",
		Short: "Remove a route that no active job uses",
		Long: `Remove a route that no active job uses. Its name can be reused immediately. Both daemons remove what they had set up for
it; no content is touched.`,
		Example: `  signalbox routes remove nas-to-attic --yes
  signalbox routes remove 5d0c --yes --json`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: completeEach(opts.completeRoutes()),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, id, err := opts.archiveClient(cmd.Context(), kindRoute, args[0])
			if err != nil {
				return err
			}
			if err := confirm.ask(opts, fmt.Sprintf("Remove route %s?", id.Name)); err != nil {
				return err
			}
			if err := c.do(cmd.Context(), http.MethodDelete, apiPath("routes", id.ID), nil, nil, nil); err != nil {
				return err
			}
			return opts.print(newDoc("route_id", id.ID).with("removed", true), opts.out.line("route %s removed", oneLine(id.Name)))
		},
	}
	confirm.add(cmd)
	return cmd
}

// theRoute resolves --route. Without it, the only route between the daemons is meant.
func (c *client) theRoute(ctx context.Context, arg string, source, target shape.Named) (shape.Named, error) {
	if arg != "" {
		return c.named(ctx, kindRoute, arg)
	}
	var rows []shape.Route
	if err := c.get(ctx, "/routes", nil, &rows); err != nil {
		return shape.Named{}, err
	}
	var found []shape.Named
	var names []string
	for _, r := range rows {
		if r.Source.DaemonID == source.ID && r.Target.DaemonID == target.ID {
			found = append(found, shape.Named{ID: r.ID, Name: r.Name})
			names = append(names, oneLine(r.Name)+" ("+r.State+")")
		}
	}
	switch len(found) {
	case 0:
		err := notFound("there is no route from %s to %s", source.Name, target.Name)
		var api *apiError
		if errors.As(err, &api) {
			api.hint = "create one: `signalbox routes create " + shellQuote(source.Name+"-to-"+target.Name) +
				" --from " + shellQuote(source.Name) + " --to " + shellQuote(target.Name) + "`"
		}
		return shape.Named{}, err
	case 1:
		return found[0], nil
	}
	return shape.Named{}, usagef("--route: there are %d routes from %s to %s, name one of\n  %s", len(found), source.Name, target.Name, strings.Join(names, "\n  "))
}
