package rooms

import (
	"context"
	"errors"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// guardApprovals refuses an agent with a grant, now and before each run, if the admin socket is open to the runner and so to its
// command. Such an agent reads untrusted text from tasks, and could approve what it proposes.
func (r *runnerFlags) guardApprovals(ctx context.Context, opts *cli.Options) error {
	admin, err := opts.SocketClient()
	if err != nil { // as for any user but the installed service's own and root
		return nil
	}
	query := bind.Values(shape.RoomGrantsQuery{Agent: shape.UUID(r.Client.AgentID.String())})
	r.MayRun = func(ctx context.Context) error {
		var grants []shape.RoomGrant
		err := admin.Get(ctx, "/room-grants", query, &grants)
		if _, closed := errors.AsType[*cli.UnreachableError](err); closed && !errors.Is(err, cli.ErrAnswerTimeout) {
			return nil
		}
		if err != nil || len(grants) == 0 {
			return err
		}
		return cli.Usagef("this agent has a grant, and its command could administer the server and approve its own proposals; " +
			"run it as another user, such as with signalbox-runner@.service, or add --trusted for a script without a model")
	}
	return r.MayRun(ctx)
}
