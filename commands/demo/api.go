package demo

import (
	"context"
	"io"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
	"signalbox/commands/cli"
)

const (
	project   = "/projects/default"
	pollEvery = 40 * time.Millisecond
)

type object = map[string]any

// client calls the REST routes as the local administrator.
type client struct{ *cli.Client }

// connect starts from empty options, which know neither the environment nor the installed service.
func connect(dataDir string) client {
	opts := cli.NewOptions(cli.Stdio{Err: io.Discard}, cli.Assets{})
	opts.DataDir, opts.RequestTimeout = dataDir, setupTimeout
	return client{opts.Client()}
}

// create returns the id of what it has created.
func (a client) create(ctx context.Context, path string, body object) (string, error) {
	var created struct{ ID string }
	err := a.Post(ctx, path, body, &created)
	return created.ID, err
}

// await polls a path until done accepts the response.
func await[T any](ctx context.Context, a client, path string, done func(T) bool) (T, error) {
	for {
		var response T
		err := a.Get(ctx, path, nil, &response)
		if err != nil || done(response) {
			return response, err
		}
		if !loop.Sleep(ctx, clock.System(), pollEvery) {
			return response, context.Cause(ctx)
		}
	}
}
