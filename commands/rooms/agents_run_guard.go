package rooms

import (
	"context"
	"errors"

	"signalbox/commands/cli"
)

// guardServer refuses to run, now and before each run, if the admin socket is open to the runner and so to its command. Whoever posts
// in a room can steer a model, which could then read the server's secrets, or give itself a grant and approve its own proposals.
func (r *runnerFlags) guardServer(ctx context.Context, opts *cli.Options) error {
	admin, err := opts.SocketClient()
	if err != nil { // as for any user but the installed service's own and root
		return nil
	}
	r.MayRun = func(ctx context.Context) error {
		err := admin.Get(ctx, "/projects", nil, new(any))
		if _, closed := errors.AsType[*cli.UnreachableError](err); closed && !errors.Is(err, cli.ErrAnswerTimeout) {
			return nil
		}
		return cli.Usagef("the command would run as a user who can administer the server on this machine; " +
			"run it as another user, such as with signalbox-runner@.service, or add --trusted for a script without a model")
	}
	return r.MayRun(ctx)
}
