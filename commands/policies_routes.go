package commands

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/spf13/cobra"

	"signalbox/transport/api/shape"
)

func newPoliciesRoutesCommand(opts *options) *cobra.Command {
	return opts.policyCommand("routes", "Create the routes that a policy lacks; exit code 1 unless all that it needs are ready", "",
		func(ctx context.Context, c *client, name string) error {
			routes, err := c.createPolicyRoutes(ctx, name)
			if err != nil {
				return err
			}
			ready := opts.reportPolicyRoutes(&routes.V)
			err = opts.print(newDoc("policy_routes", routes), nil)
			if err == nil && !ready {
				err = exitf(ExitFailed, "policy %s lacks a working route", name)
			}
			return err
		})
}

func (c *client) createPolicyRoutes(ctx context.Context, policy string) (routes record[shape.PolicyRoutes], err error) {
	patient := *c
	patient.timeout += dryRunPatience
	return routes, patient.post(ctx, policyPath(policy, "routes"), shape.NoFields{}, &routes)
}

// routePolicy gives a policy that was just saved its routes. One that does not work is reported, and the dry run shows the consequence.
func (o *options) routePolicy(ctx context.Context, c *client, id string) error {
	routes, err := c.createPolicyRoutes(ctx, id)
	if api, ok := errors.AsType[*apiError](err); ok && api.status == http.StatusNotFound { // an older server
		return nil
	}
	if err == nil {
		o.reportPolicyRoutes(&routes.V)
	}
	return err
}

func (o *options) reportPolicyRoutes(v *shape.PolicyRoutes) (ready bool) {
	ready = !v.Undecided
	for _, r := range v.Routes {
		switch {
		case r.Route == nil:
			o.out.say("warning: no route from %s to %s could be created: %s; create one with `signalbox routes create %s --from %s --to %s`",
				r.Source.Name, r.Target.Name, text(r.Error),
				shellQuote(r.Source.Name+"-to-"+r.Target.Name), shellQuote(r.Source.Name), shellQuote(r.Target.Name))
		case !r.Route.Ready:
			o.out.say("warning: route %s is not ready: %s", r.Route.Name, strings.Join(r.Route.NotReadyBecause, "; "))
		case r.Created:
			o.out.say("created route %s, which is ready: %s", r.Route.Name, routeKindText(*r.Route))
		default:
			o.out.say("route %s is ready: %s", r.Route.Name, routeKindText(*r.Route))
		}
		ready = ready && r.Route != nil && r.Route.Ready
	}
	if v.Undecided {
		o.out.say("warning: several daemons could take the copies; choose with --on or --to")
	}
	return ready
}
