package archive

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/truncate"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// NewRoutesCommand builds `signalbox routes`.
func NewRoutesCommand(opts *cli.Options) *cobra.Command {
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
	exit := cli.Exitf(code, "route %s is not ready (%s)", r.Name, r.State)
	if len(r.NotReadyBecause) > 0 {
		exit.Msg += ":\n  " + strings.Join(r.NotReadyBecause, "\n  ")
	}
	exit.Hint = "`signalbox routes show " + cli.ShellQuote(r.Name) + "` shows what each side reported; `signalbox routes test " + cli.ShellQuote(r.Name) + "` tries again"
	return exit
}

// learnRoots brings control's list of a daemon's roots up to date: the root of a new route may be new itself. Of a daemon
// that does not answer soon the last list must do, or none if the root is named.
func learnRoots(ctx context.Context, o *cli.Options, c *cli.Client, daemon shape.Named, root string, wait time.Duration) error {
	if _, err := fetchStorage(ctx, o, c, daemon, &freshness{rescan: true, wait: 10 * time.Second}); err == nil || root != "" {
		return nil
	}
	_, err := fetchStorage(ctx, o, c, daemon, &freshness{wait: max(wait, time.Minute)})
	return err
}

func newRoutesCreateCommand(opts *cli.Options) *cobra.Command {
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
		RunE: func(cmd *cobra.Command, args []string) error {
			if from == "" || to == "" {
				return cli.Usagef("--from and --to: name the source and target daemons")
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
			c, source, err := findDaemon(ctx, opts, from)
			if err != nil {
				return err
			}
			target, err := findNamed(ctx, c, KindDaemon, to)
			if err != nil {
				return err
			}
			if err := learnRoots(ctx, opts, c, source, sourceRoot, wait); err != nil {
				return err
			}
			if err := learnRoots(ctx, opts, c, target, targetRoot, wait); err != nil {
				return err
			}
			body := shape.NewRoute{Name: args[0], Source: shape.UUID(source.ID), Target: shape.UUID(target.ID),
				SourceRoot: sourceRoot, TargetRoot: targetRoot, SharedMarker: marker, SSH: login, RouteLimits: limited,
				Kind: shape.RouteKind(strings.ReplaceAll(kind, "-", "_"))}
			var r cli.Record[shape.RouteDetail]
			if err := c.Post(ctx, "/routes", body, &r); err != nil {
				return err
			}
			opts.Warn(r.V.Warnings)
			if wait > 0 {
				if r, err = awaitRoute(ctx, opts, c, http.MethodGet, cli.APIPath("routes", r.V.ID), wait); err != nil {
					return err
				}
			}
			if err := showRoute(opts, r); err != nil || wait <= 0 {
				return err
			}
			return notReady(&r.V, cli.ExitDegraded)
		},
	}
	cli.NameVar(cmd, &from, "from", "daemon that has the files: name, id or unique id prefix", completeDaemons(opts))
	cli.NameVar(cmd, &to, "to", "daemon that gets them: name, id or unique id prefix", completeDaemons(opts))
	cmd.Flags().StringVar(&sourceRoot, "source-root", "", "outbox root of the source (default: its only one)")
	cmd.Flags().StringVar(&targetRoot, "target-root", "", "receive root of the target (default: its only one)")
	cmd.Flags().StringVar(&marker, "marker", "", "name under which the target knows the source's directory (default: the outbox root's)")
	cmd.Flags().StringVar(&kind, "kind", "", "automatic, shared_directory, direct, rsync_ssh or relayed (default: automatic; with --marker, shared_directory)")
	limits.add(cmd)
	ssh.add(cmd)
	cli.DurationVar(cmd.Flags(), &wait, "wait", 30*time.Second, "how long to wait for the result, up to 2m; 0: do not wait")
	_ = cmd.RegisterFlagCompletionFunc("kind", cli.Words("automatic", "shared_directory", "direct", "rsync_ssh", "relayed"))
	opts.AddIfMissing(cmd, func(args []string) cli.Target { return routeTarget(opts, args[0]) })
	return cmd
}

// awaitRoute asks for a route and lets the server wait for the verdict of its probe.
func awaitRoute(ctx context.Context, o *cli.Options, c *cli.Client, method, path string,
	wait time.Duration) (r cli.Record[shape.RouteDetail], err error) {
	seconds := min(max(int(wait/time.Second), 1), 120)
	patient := waiting(c, time.Duration(seconds)*time.Second)
	if o.Stdio.IsTerminal {
		o.Out.Say("waiting for the result, up to %ds", seconds)
	}
	return r, patient.Do(ctx, method, path, bind.Values(shape.WaitQuery{Wait: shape.WaitSeconds(seconds)}), nil, &r)
}

func newRoutesListCommand(opts *cli.Options) *cobra.Command {
	var removed bool
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List routes",
		Example: `  signalbox routes list
  signalbox routes list --removed --json`,
		RunE: cli.RunList(opts, cli.Listing[shape.Route]{
			Fetch: func(cmd *cobra.Command, _ []string) (*cli.Page[shape.Route], error) {
				c := opts.Client()
				query := bind.Values(shape.RoutesQuery{IncludeRemoved: removed})
				return cli.FetchAll[shape.Route](cmd.Context(), c, "/routes", query)
			},
			Header: []string{"NAME", "STATE", "WAY", "KIND", "ID", "NOT READY BECAUSE"},
			Row: func(r shape.Route) []string {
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

func newRoutesShowCommand(opts *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show ROUTE",
		Short: "Show one route: both sides, what they reported, and what keeps it from being ready",
		Example: `  signalbox routes show nas-to-attic
  signalbox routes show 5d0c --json`,
		ValidArgsFunction: cli.CompleteEach(completeRoutes(opts)),
		RunE: cli.RunOn(opts, findRoute, func(ctx context.Context, c *cli.Client, id shape.Named, _ []string) error {
			var r cli.Record[shape.RouteDetail]
			if err := c.Get(ctx, cli.APIPath("routes", id.ID), nil, &r); err != nil {
				return err
			}
			return showRoute(opts, r)
		}),
	}
}

func showRoute(o *cli.Options, r cli.Record[shape.RouteDetail]) error {
	return o.Print(cli.Doc("route", r), func() error {
		err := o.Out.Facts([2]string{"name", r.V.Name}, [2]string{"id", r.V.ID}, [2]string{"kind", routeKindText(r.V.Route)}, [2]string{"state", r.V.State},
			[2]string{"ssh", sshText(r.V.SSH)},
			[2]string{"bandwidth", bandwidthText(r.V.Bandwidth)}, [2]string{"hours", hoursText(o, r.V.Route)},
			[2]string{"source listens at", strings.Join(r.V.Source.Addresses, ", ")}, [2]string{"target listens at", strings.Join(r.V.Target.Addresses, ", ")},
			[2]string{"marker", cli.Text(r.V.SharedMarker)}, [2]string{"created", o.Out.When(&r.V.CreatedAt)}, [2]string{"removed", o.Out.When(r.V.RemovedAt)})
		if err != nil {
			return err
		}
		for _, why := range r.V.NotReadyBecause {
			o.Out.Text("not ready: %s", cli.OneLine(why))
		}
		if err := showWays(o, r.V.Route); err != nil {
			return err
		}
		var rows, updates [][]string
		for i, s := range []shape.RouteSide{r.V.Source, r.V.Target} {
			state := cli.Dash(s.State)
			if s.Quarantined {
				state += ", in quarantine"
			}
			rows = append(rows, []string{[]string{"source", "target"}[i], s.Daemon, onlineText(s.Online), s.RootID, state,
				o.Out.When(s.UpdatedAt), cli.Dash(s.Error.String())})
		}
		for _, u := range r.V.Updates {
			updates = append(updates, []string{o.Out.When(&u.At), u.Side, fmt.Sprint(u.Sequence), u.State, cli.Dash(u.Error.String())})
		}
		return cmp.Or(o.Out.Section([]string{"SIDE", "DAEMON", "DAEMON IS", "ROOT", "REPORTS", "LAST", "ERROR"}, rows),
			o.Out.Section([]string{"REPORT", "SIDE", "NUMBER", "STATE", "ERROR"}, updates))
	})
}

func onlineText(b bool) string {
	if b {
		return "online"
	}
	return "offline"
}

func newRoutesTestCommand(opts *cli.Options) *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "test ROUTE",
		Short: "Test a route from both sides and report any problem",
		Long: `Test a route from both sides and report any problem. The exit code is 0 when the route is ready,
1 when it is not, and 7 when there is no result yet.`,
		Example: `  signalbox routes test nas-to-attic
  signalbox routes test nas-to-attic --wait 2m --json`,
		ValidArgsFunction: cli.CompleteEach(completeRoutes(opts)),
		RunE: cli.RunOn(opts, findRoute, func(ctx context.Context, c *cli.Client, id shape.Named, _ []string) error {
			r, err := awaitRoute(ctx, opts, c, http.MethodPost, cli.APIPath("routes", id.ID, "test"), wait)
			if err != nil {
				return err
			}
			if err := showRoute(opts, r); err != nil {
				return err
			}
			code := cli.ExitFailed
			if r.V.State == "probing" || r.V.State == "provisioning" {
				code = cli.ExitTimeout
			}
			return notReady(&r.V, code)
		}),
	}
	cli.DurationVar(cmd.Flags(), &wait, "wait", 30*time.Second, "how long to wait for the result, up to 2m")
	return cmd
}

func newRoutesRemoveCommand(opts *cli.Options) *cobra.Command {
	var confirm cli.Confirmation
	cmd := &cobra.Command{
		Use:   "remove ROUTE",
		Short: "Remove a route that no active job uses",
		Long: `Remove a route that no active job uses. Its name can be reused immediately. Both daemons remove what they had set up for
it; no content is touched.`,
		Example: `  signalbox routes remove nas-to-attic --yes
  signalbox routes remove 5d0c --yes --json`,
		ValidArgsFunction: cli.CompleteEach(completeRoutes(opts)),
		RunE: cli.RunOn(opts, findRoute, func(ctx context.Context, c *cli.Client, id shape.Named, _ []string) error {
			if err := confirm.Ask(opts, fmt.Sprintf("Remove route %s?", id.Name)); err != nil {
				return err
			}
			if err := c.Do(ctx, http.MethodDelete, cli.APIPath("routes", id.ID), nil, nil, nil); err != nil {
				return err
			}
			return opts.Print(cli.Doc("route_id", id.ID).With("removed", true), opts.Out.Line("route %s removed", cli.OneLine(id.Name)))
		}),
	}
	confirm.Add(cmd)
	return cmd
}
