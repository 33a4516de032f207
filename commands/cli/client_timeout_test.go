package cli

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestASlowServerIsNotTakenForAStoppedOne(t *testing.T) {
	ctx, expire := context.WithCancelCause(t.Context())
	defer expire(nil)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		expire(ErrAnswerTimeout)
		<-r.Context().Done()
	}))
	defer server.Close()
	c := &Client{HTTP: server.Client(), Base: server.URL, Hint: "is it running?", Timeout: time.Hour}
	for _, want := range []string{"--request-timeout", c.Hint} { // the second request expires before it connects
		var unreachable *UnreachableError
		err := c.Get(ctx, "/tasks", nil, nil)
		if !errors.As(err, &unreachable) || !strings.Contains(unreachable.Hint, want) {
			t.Errorf("%#v, want the hint %q", err, want)
		}
	}
}
