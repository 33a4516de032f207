package api

import (
	"context"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/fault"
)

// lane lets one search at a time read the database. A filter that few rows pass reads on through a project's history, and the
// store has few readers, which agents need to connect and to poll: whatever operators search for, one reader is left.
type lane chan struct{}

func newLane() lane { return make(lane, 1) }

// search runs read when its turn has come; Canceled when ctx ends before.
func search[R any](ctx context.Context, l lane, read func() (R, error)) (r R, err error) {
	select {
	case l <- struct{}{}:
	case <-ctx.Done():
		return r, fault.Wrap(fault.Canceled, context.Cause(ctx), "the request was cancelled before it was read")
	}
	defer func() { <-l }()
	if ctx.Err() != nil { // gone while it waited: its turn is the next one's
		return r, fault.Wrap(fault.Canceled, context.Cause(ctx), "the request was cancelled before it was read")
	}
	return read()
}

// inLane reads a list of the call's project, and each page or stretch of it in a turn of its own.
func inLane[F, R any](a *API, c *call, list func(context.Context, int64, F, agent.Page) (R, error), filter F) func(agent.Page) (R, error) {
	return func(p agent.Page) (R, error) {
		return search(c.Context(), a.lane, func() (R, error) { return list(c.Context(), c.project.No, filter, p) })
	}
}
