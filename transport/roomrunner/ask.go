package roomrunner

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loop"
	"signalbox/transport/sim/roomclient"
)

const (
	// askTimeout bounds one request, which waits on the server for 25 seconds.
	askTimeout = time.Minute
	// tokenRetries outlasts the pause of a runner that has lost contact. Its runs' tokens are refused until its next poll.
	tokenRetries = 15
)

// Question is what a program asks its agent's approvers.
type Question struct {
	Text, Detail string
	Lifetime     time.Duration
}

// Answer is the result of the operation wait_for_approval.
type Answer struct {
	Approved       bool
	State, Outcome string
}

// Ask asks a question for a run and waits for the answer, also while the server is down. ops has the run's token, and the URL of
// its operations as the endpoint. say gets notes on the progress.
func Ask(ctx context.Context, ops roomclient.Config, q Question, say func(string)) (Answer, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, q.Lifetime+askTimeout, errors.New("the server has not responded in time, which means no"))
	defer cancel()
	a := asker{ops: ops, say: say, txnID: uuid.NewString()}
	var asked struct {
		Result struct {
			ID   string `json:"question_id"`
			Code string
		}
	}
	args := map[string]any{"question": q.Text, "detail": q.Detail, "expires_in_seconds": int64(q.Lifetime.Seconds())}
	if err := a.call(ctx, "ask_approval", args, &asked); err != nil {
		return Answer{}, err
	}
	say("waiting for the answer to question " + asked.Result.Code)
	for {
		var got struct{ Result Answer }
		err := a.call(ctx, "wait_for_approval", map[string]any{"question_id": asked.Result.ID}, &got)
		if err != nil || got.Result.State != "pending" {
			return got.Result, err
		}
	}
}

type asker struct {
	ops   roomclient.Config
	say   func(string)
	txnID string // so that a lost response loses no approval
}

// call repeats an operation until the server accepts or refuses it.
func (a asker) call(ctx context.Context, name string, args, out any) error {
	pauses := loop.Backoff{Initial: 100 * time.Millisecond, Cap: pollEvery}
	for n, unknownToken := 0, 0; ; n++ {
		attempt, cancel := context.WithTimeout(ctx, askTimeout)
		err := a.ops.Do(attempt, http.MethodPost, "/"+name, args, http.Header{"X-Switch-Client-Txn-Id": {a.txnID}}, out)
		cancel()
		_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
		switch e := refusal(err); {
		case err == nil, untrusted:
			return err
		case e != nil && e.Status == http.StatusUnauthorized && unknownToken < tokenRetries:
			unknownToken++
		case e != nil:
			return fault.New(fault.Conflict, "the server refused the question: %s", e.Detail)
		}
		if n == 0 {
			a.say("request failed; retrying: " + err.Error())
		}
		if !loop.Sleep(ctx, clock.System(), pauses.Delay(n)) {
			return context.Cause(ctx)
		}
	}
}
