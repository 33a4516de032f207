package roomrunner

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/room"
	"signalbox/transport/sim/roomclient"
)

const (
	transferAttempts = 3
	transferTimeout  = 30 * time.Minute
)

func (r *runner) agentPath(rest string) string { return "/agents/" + r.Client.AgentID.String() + rest }

// refusal is the response in err if repeating the request would not change it.
func refusal(err error) *roomclient.StatusError {
	var e *roomclient.StatusError
	if errors.As(err, &e) && e.Status < 500 && e.Status != http.StatusTooManyRequests && e.Status != http.StatusRequestTimeout {
		return e
	}
	return nil
}

func hasEnded(err error) bool {
	e := refusal(err)
	return e != nil && e.Code() == room.CodeRunEnded
}

// call repeats an idempotent request until the server accepts or refuses it.
func (r *runner) call(ctx context.Context, method, path string, body any, h http.Header, out any) error {
	pauses := loop.Backoff{Initial: 100 * time.Millisecond, Cap: pollEvery}
	for n := 0; ; n++ {
		attempt, cancel := context.WithTimeout(ctx, r.RequestTimeout)
		err := r.Client.Do(attempt, method, path, body, h, out)
		cancel()
		var untrusted *tls.CertificateVerificationError
		if err == nil || refusal(err) != nil || errors.As(err, &untrusted) || ctx.Err() != nil {
			return err
		}
		if n == 0 {
			r.Log.Warn().Err(err).Msg("request failed; retrying")
		}
		if !loop.Sleep(ctx, clock.System(), pauses.Delay(n)) {
			return err
		}
	}
}

// transfer moves files. It outlasts an outage of the server, but stops retrying what fails while the server responds: a full
// disk must not hold a run open for ever.
func (r *runner) transfer(ctx context.Context, do func(context.Context) error) error {
	for n := 1; ; n++ {
		attempt, cancel := context.WithTimeout(ctx, transferTimeout)
		err := do(attempt)
		cancel()
		if err == nil || refusal(err) != nil || n == transferAttempts {
			return err
		}
		if err := r.call(ctx, http.MethodGet, "/version", nil, nil, nil); err != nil {
			return err
		}
	}
}

func (r *runner) poll(ctx context.Context, p room.RunPoll) (out room.RunPolled, err error) {
	p.MaxTurns, p.MaxAgeSeconds = r.MaxTurns, int64(r.MaxAge.Seconds())
	p.Conversation, p.Verbs = r.Conversation, r.Verbs
	err = r.call(ctx, http.MethodPost, r.agentPath("/runs/poll"), p, nil, &out)
	switch e := refusal(err); {
	case e == nil:
	case e.Status == http.StatusUnauthorized, e.Status == http.StatusForbidden:
		err = fault.New(fault.Unauthenticated, "the server refused the agent: %s", e.Body)
	case e.Status == http.StatusNotFound:
		err = fault.New(fault.Incompatible, "%s does not serve runners: check SWITCH_API_ENDPOINT, or upgrade the server", r.Client.Endpoint)
	}
	return out, err
}
