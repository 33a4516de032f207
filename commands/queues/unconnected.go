package queues

import (
	"context"
	"slices"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

// stepToConnect explains an empty list of tasks, workers or queues by what is not connected yet. It is only advice, so it
// says nothing about what the caller may not read.
func stepToConnect(o *cli.Options) func(context.Context) string {
	return func(ctx context.Context) string {
		s := o.Scope(ctx)
		var agents []shape.Agent
		if s.Get(ctx, s.Path("agents"), nil, &agents) != nil || slices.ContainsFunc(agents, hasConnected) {
			return ""
		}
		var brokers shape.Brokers
		switch {
		case s.Get(ctx, s.Path("brokers"), nil, &brokers) != nil:
			return ""
		case slices.ContainsFunc(brokers.Items, func(b shape.Broker) bool { return b.Error != nil }):
			return "A broker cannot be read: see `signalbox brokers show`."
		case slices.ContainsFunc(brokers.Items, func(b shape.Broker) bool { return b.Events != nil }):
			return ""
		case len(agents) > 0:
			return "No agent has connected yet. Start your worker with the environment that `signalbox agents create NAME` printed."
		}
		return "Nothing reports tasks yet. For Celery, run `signalbox brokers set --events --control`; for any engine, `signalbox agents create NAME`."
	}
}
