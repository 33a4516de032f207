package archive

import (
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"signalbox/appliance/kit/hours"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/term"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// routeLimits are the flags that limit a route.
type routeLimits struct{ bandwidth, hours string }

func (l *routeLimits) add(cmd *cobra.Command) {
	cmd.Flags().StringVar(&l.bandwidth, "bandwidth", "", "maximum bytes per second across all jobs of the route, such as 20MB; none: no limit")
	cmd.Flags().StringVar(&l.hours, "hours", "", `when transfers may run, by the target's clock, such as 22:00-06:00 or "mon-fri 01:00-07:00, sat,sun Europe/Berlin"; always: no limit`)
}

// body has the flags that were given.
func (l *routeLimits) body(cmd *cobra.Command) (body shape.RouteLimits, err error) {
	if cmd.Flags().Changed("bandwidth") {
		var rate int64
		if l.bandwidth != "none" {
			if rate, err = input.Rate(l.bandwidth); err != nil {
				return body, cli.Usagef("--bandwidth: %v", err)
			}
		}
		body.Bandwidth = bind.Set(&rate)
	}
	if cmd.Flags().Changed("hours") {
		if _, err := hours.Parse(l.hours); err != nil {
			return body, cli.Usagef("--hours: %v", err)
		}
		body.Hours = bind.Set(&l.hours)
	}
	return body, nil
}

func newRoutesSetCommand(opts *cli.Options) *cobra.Command {
	var limits routeLimits
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "set ROUTE",
		Short: "Change the bandwidth or the hours of a route",
		Long:  `Change the bandwidth or the hours of a route. Running transfers adjust once both daemons are online, without losing progress.`,
		Example: `  signalbox routes set nas-to-attic --bandwidth 5MB --hours 22:00-06:00
  signalbox routes set nas-to-attic --bandwidth none --hours always --json`,
		ValidArgsFunction: cli.CompleteEach(completeRoutes(opts)),
		RunE: func(cmd *cobra.Command, args []string) error {
			body, err := limits.body(cmd)
			if err != nil {
				return err
			}
			if body == (shape.RouteLimits{}) {
				return cli.Usagef("--bandwidth or --hours: say what to change")
			}
			c, id, err := findRoute(cmd.Context(), opts, args[0])
			if err != nil {
				return err
			}
			var r cli.Record[shape.RouteDetail]
			if err := c.Do(cmd.Context(), http.MethodPatch, cli.APIPath("routes", id.ID), nil, body, &r); err != nil {
				return err
			}
			opts.Warn(r.V.Warnings)
			if wait > 0 {
				if r, err = awaitRoute(cmd.Context(), opts, c, http.MethodGet, cli.APIPath("routes", id.ID), wait); err != nil {
					return err
				}
			}
			return showRoute(opts, r)
		},
	}
	limits.add(cmd)
	cli.DurationVar(cmd.Flags(), &wait, "wait", 30*time.Second, "how long to wait until both daemons have the change, up to 2m; 0: do not wait")
	return cmd
}

// routeKindText is the kind, after the way in use where the route has a choice.
func routeKindText(r shape.Route) string {
	for _, w := range r.Ways {
		if w.Way == cli.Text(r.Way) && len(r.Ways) > 1 {
			if r.Kind == "automatic" {
				return w.Name + " (automatic)"
			}
			return w.Name
		}
	}
	return words(r.Kind)
}

func bandwidthText(b *uint64) string {
	if b == nil {
		return ""
	}
	return human.Size(*b) + "/s"
}

func hoursText(o *cli.Options, r shape.Route) string {
	if r.OpensAt != nil {
		return cli.Text(r.Hours) + "; closed, opens " + o.Out.Relative(r.OpensAt)
	}
	return cli.Text(r.Hours)
}

// whyNot puts the names of the daemons into a reason. It is the target's, which knows the source only by its ID.
func whyNot(r shape.Route, reason string) string {
	source, target := r.Source.Daemon, r.Target.Daemon
	named := term.NameDaemons(reason, source, target)
	if reason != "" && named == reason {
		return target + ": " + reason
	}
	return named
}

// showWays tells what the probe found of each way.
func showWays(o *cli.Options, r shape.Route) error {
	if r.FallenBack != nil {
		o.Out.Text("fallen back %s", cli.OneLine(*r.FallenBack))
	}
	var rows [][]string
	for _, w := range r.Ways {
		works := "no"
		if w.Works && w.Way == cli.Text(r.Way) {
			works = "yes, in use"
		} else if w.Works {
			works = "yes"
		}
		rows = append(rows, []string{w.Name, works, cli.Dash(whyNot(r, cli.Text(w.Reason)))})
	}
	return o.Out.Section([]string{"TRANSPORT", "WORKS", "WHY NOT"}, rows)
}
