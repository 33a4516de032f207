package queues

// This file says what each creating command looks for with --if-missing.

import (
	"cmp"
	"context"
	"math"

	"signalbox/appliance/agent/schedule"
	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func agentTarget(o *cli.Options, name, out string) cli.Target {
	var s *cli.Scope
	secret := &cli.Secret{Path: out, AllowRedirect: true, Replace: func(id string) string { return "agents revoke " + id + " --project " + s.Slug }}
	find := func(ctx context.Context) ([]cli.Existing, error) {
		s = o.Scope(ctx)
		return cli.FindListed(ctx, s, s.Path("agents"), nil, func(a shape.Agent) (cli.Existing, bool) {
			return cli.Existing{ID: a.ID, Marker: a.ID}, cli.SameName(a.Name, name)
		})
	}
	return cli.Target{Kind: "agent", Name: name, Field: "agent", Find: find, Secret: secret, Unchanged: cli.Doc("minted", false)}
}

func automationTarget(o *cli.Options, name string) cli.Target {
	find := func(ctx context.Context) ([]cli.Existing, error) {
		s := o.Scope(ctx)
		return cli.FindListed(ctx, s, s.Path("rules"), nil, func(r shape.AutomationRule) (cli.Existing, bool) {
			return cli.Existing{ID: r.ID}, cli.SameName(r.Definition.Name, name)
		})
	}
	return cli.Target{Kind: "automation rule", Name: name, Field: "rule", Find: find}
}

func scheduleTarget(o *cli.Options, name, scheduler string) cli.Target {
	find := func(ctx context.Context) ([]cli.Existing, error) {
		s := o.Scope(ctx)
		query := bind.Values(shape.SchedulesQuery{Scheduler: cmp.Or(scheduler, schedule.Own)})
		rows, _, err := cli.List[shape.Schedule](ctx, s, s.Path("schedules"), query, math.MaxInt)
		return cli.Matching(rows, func(r shape.Schedule) (cli.Existing, bool) {
			return cli.Existing{ID: r.ID}, cli.SameName(r.Name, name)
		}), err
	}
	return cli.Target{Kind: "schedule", Name: name, Field: "schedule", Find: find}
}
