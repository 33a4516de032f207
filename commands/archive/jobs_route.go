package archive

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	"signalbox/appliance/kit/fault"
	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// probeWait is how long a job waits for the test of the route that it has created.
const probeWait = 30 * time.Second

// jobRoute is the route that --route names, or the only one from source to target. Where there is none, a job that can start
// creates it; a preview changes nothing.
func jobRoute(ctx context.Context, o *cli.Options, c *cli.Client, p *jobPlan, source, target shape.Named) (shape.Named, error) {
	if p.route != "" {
		return findNamed(ctx, c, KindRoute, p.route)
	}
	var all []shape.Route
	if err := c.Get(ctx, "/routes", nil, &all); err != nil {
		return shape.Named{}, err
	}
	between := routesBetween(all, source, target)
	switch {
	case len(between) == 1:
		return shape.Named{ID: between[0].ID, Name: between[0].Name}, nil
	case len(between) > 1:
		return shape.Named{}, severalRoutes(between, source, target)
	case !p.canStart:
		return shape.Named{}, noRoute(source, target, "")
	}
	return createJobRoute(ctx, o, c, unusedRouteName(all, source, target), source, target)
}

func routesBetween(all []shape.Route, source, target shape.Named) []shape.Route {
	return slices.DeleteFunc(slices.Clone(all), func(r shape.Route) bool { return r.Source.DaemonID != source.ID || r.Target.DaemonID != target.ID })
}

// unusedRouteName is the name that the server gives the route of a policy. Jobs that start together choose the same one, so only
// one of them can create it.
func unusedRouteName(all []shape.Route, source, target shape.Named) string {
	stem := archive.AutoRouteName(source.Name, target.Name)
	name := stem
	for i := 2; slices.ContainsFunc(all, func(r shape.Route) bool { return cli.SameName(r.Name, name) }); i++ {
		name = fmt.Sprintf("%s-%d", stem, i)
	}
	return name
}

func createJobRoute(ctx context.Context, o *cli.Options, c *cli.Client, name string, source, target shape.Named) (shape.Named, error) {
	for _, daemon := range []shape.Named{source, target} {
		if err := learnRoots(ctx, o, c, daemon, "", probeWait); err != nil {
			return shape.Named{}, noRoute(source, target, err.Error())
		}
	}
	var route shape.RouteDetail
	err := c.Post(ctx, "/routes", shape.NewRoute{Name: name, Source: shape.UUID(source.ID), Target: shape.UUID(target.ID)}, &route)
	switch {
	case err == nil:
		o.Out.Say("created route %s", name)
		o.Warn(route.Warnings)
	case fault.Is(err, fault.Conflict):
		var all []shape.Route
		listErr := c.Get(ctx, "/routes", nil, &all)
		between := routesBetween(all, source, target)
		if listErr != nil || len(between) != 1 {
			return shape.Named{}, noRoute(source, target, err.Error())
		}
		route.Route = between[0] // another job was faster
	default:
		return shape.Named{}, noRoute(source, target, err.Error())
	}
	// If the route does not work, the preview says why.
	_, err = awaitRoute(ctx, o, c, http.MethodGet, cli.APIPath("routes", route.ID), probeWait)
	return shape.Named{ID: route.ID, Name: route.Name}, err
}

// noRoute says why none could be created, if that was tried.
func noRoute(source, target shape.Named, why string) error {
	text := fmt.Sprintf("there is no route from %s to %s", source.Name, target.Name)
	hint := fmt.Sprintf("create one: `signalbox routes create %s --from %s --to %s`",
		cli.ShellQuote(source.Name+"-to-"+target.Name), cli.ShellQuote(source.Name), cli.ShellQuote(target.Name))
	if why == "" {
		hint += "; or run the job with --yes, which creates it"
	} else {
		text += ", and none could be created: " + why
	}
	return &cli.APIError{Fault: fault.New(fault.NotFound, "%s", text), WireCode: string(fault.NotFound), Hint: hint}
}

func severalRoutes(routes []shape.Route, source, target shape.Named) error {
	var names []string
	for _, r := range routes {
		names = append(names, cli.OneLine(r.Name)+" ("+r.State+")")
	}
	return cli.Usagef("--route: there are %d routes from %s to %s, name one of\n  %s", len(routes), source.Name, target.Name,
		strings.Join(names, "\n  "))
}
