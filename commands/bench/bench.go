// Package bench generates load for each plane and measures the server's response. `signalbox bench`, the soak test and the
// benchmarks of docs/dev/benchmarks.md use it.
package bench

import (
	"context"
	"crypto/tls"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"
)

// Target is the server under load.
type Target struct {
	API     API
	URL     string        // base URL for the simulated peers
	TLS     *tls.Config   // for the simulated agents; nil trusts the system's CAs
	Timeout time.Duration // for one request of a peer
}

// API sends an operator's request to a path below /api/v1 and decodes the response into out.
type API func(ctx context.Context, method, path string, query url.Values, body, out any) error

func (do API) get(ctx context.Context, path string, query url.Values, out any) error {
	return do(ctx, http.MethodGet, path, query, nil, out)
}

func (do API) post(ctx context.Context, path string, body, out any) error {
	return do(ctx, http.MethodPost, path, nil, body, out)
}

const (
	// benchParallel is how many requests of the preparation are on their way at once.
	benchParallel = 16
	// benchCleanup bounds the deletions at the end of a run.
	benchCleanup = 5 * time.Minute
)

// InParallel runs do for 0 to n-1, at most limit at a time. The first error ends it, when those that run have returned.
func InParallel(ctx context.Context, n, limit int, do func(context.Context, int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var (
		next    atomic.Int64
		workers sync.WaitGroup
	)
	for range min(limit, n) {
		workers.Go(func() {
			for ctx.Err() == nil {
				i := int(next.Add(1)) - 1
				if i >= n {
					return
				}
				if err := do(ctx, i); err != nil {
					cancel(err)
				}
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}
