package archive

// This file says what each creating command looks for with --if-missing.

import (
	"context"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func routeTarget(o *cli.Options, name string) cli.Target {
	find := func(ctx context.Context) ([]cli.Existing, error) {
		return cli.FindListed(ctx, o.Client(), "/routes", nil, func(r shape.Route) (cli.Existing, bool) {
			return cli.Existing{ID: r.ID}.WarnIf(r.State != "ready", "is not ready; see `signalbox routes show ROUTE`"), cli.SameName(r.Name, name)
		})
	}
	return cli.Target{Kind: "route", Name: name, Field: "route", Find: find}
}

// policyTarget leaves a disabled policy so, despite --enable: somebody may have stopped it from evicting.
func policyTarget(o *cli.Options, name string, enable bool) cli.Target {
	find := func(ctx context.Context) ([]cli.Existing, error) {
		return cli.FindListed(ctx, o.Client(), policiesPath, nil, func(p shape.ArchivePolicy) (cli.Existing, bool) {
			return cli.Existing{ID: p.ID}.WarnIf(enable && !p.Enabled, "is not enabled; see `signalbox policies enable NAME`"), cli.SameName(p.Name, name)
		})
	}
	return cli.Target{Kind: "policy", Name: name, Field: "policy", Find: find}
}

func daemonConfigTarget(o *cli.Options, flag string) cli.Target {
	path, err := daemonFile(o, flag)
	find := func(context.Context) ([]cli.Existing, error) {
		return cli.FindFile(path), err
	}
	return cli.Target{Kind: "configuration", Name: path, Field: "config", Find: find}
}

// target exists once a join has finished, so a script need not have a link that is still valid.
func (j *join) target(start string) cli.Target {
	find := func(context.Context) ([]cli.Existing, error) {
		if j.existing == nil || cli.FindFile(j.existing.TokenFile) == nil {
			return nil, nil
		}
		config := cli.Existing{Record: j.file}
		wantsStart := start != "" && start != startNo
		return []cli.Existing{config.WarnIf(wantsStart, "is kept and --start ignored; to start its daemon, leave out --if-missing")}, nil
	}
	return cli.Target{Kind: "configuration", Name: j.file, Field: "config", Find: find}
}
