package demo

import (
	"context"
	"net/http"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/loop"
)

const (
	project   = "/projects/default"
	pollEvery = 40 * time.Millisecond
)

type object = map[string]any

func (a API) get(ctx context.Context, path string, out any) error {
	return a(ctx, http.MethodGet, path, nil, nil, out)
}

func (a API) post(ctx context.Context, path string, body, out any) error {
	return a(ctx, http.MethodPost, path, nil, body, out)
}

// create returns the id of what it has created.
func (a API) create(ctx context.Context, path string, body object) (string, error) {
	var created struct{ ID string }
	err := a.post(ctx, path, body, &created)
	return created.ID, err
}

// await polls a path until done accepts the response.
func await[T any](ctx context.Context, a API, path string, done func(T) bool) (T, error) {
	for {
		var response T
		err := a.get(ctx, path, &response)
		if err != nil || done(response) {
			return response, err
		}
		if !loop.Sleep(ctx, clock.System(), pollEvery) {
			return response, context.Cause(ctx)
		}
	}
}
