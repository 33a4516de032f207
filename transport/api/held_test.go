package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"reflect"
	"slices"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/preflight"
	"signalbox/transport/api/bind"
)

func (g *rig) adminKeyPath() string {
	who, err := g.access.AuthenticateAPIKey(context.Background(), "Bearer "+g.admin)
	g.must(err)
	return "/api-keys/" + who.ID
}

// waitingPreviews has something happen while a request waits.
type waitingPreviews struct {
	doublePreviews
	meanwhile func()
}

func (p waitingPreviews) Wait(ctx context.Context, id uuid.UUID) (preflight.Preview, error) {
	p.meanwhile()
	preview, err := p.doublePreviews.Wait(ctx, id)
	p.d.err = err
	return preview, err
}

func TestWaitEndsWithItsKey(t *testing.T) {
	t.Parallel()
	id := uuid.NewString()
	for _, q := range []struct{ method, path, body string }{
		{"GET", "/job-previews/" + id, ""},
		{"POST", "/job-previews", `{"operation":"evict","source":{"daemon":"` + id + `","resource":"r"},"target":{"daemon":"` + id + `"}}`},
	} {
		g, d := archiveRig(t)
		g.api.Archive.Previews = waitingPreviews{doublePreviews{d: d}, func() { g.ok(http.StatusNoContent, "DELETE", g.adminKeyPath(), "", nil) }}
		g.ok(http.StatusUnauthorized, q.method, q.path+"?wait=120", q.body, nil)
		if errors.Is(d.err, context.DeadlineExceeded) {
			t.Errorf("%s: waited to the end", q.method)
		}
	}
}

func TestRoutesThatWaitAreHeld(t *testing.T) {
	for _, rt := range routes() {
		if (takesWait(rt.op.query) || takesWait(rt.op.body)) && !rt.held() {
			t.Errorf("%s %s waits and is not among waitingWrites", rt.method, rt.path)
		}
	}
}

func TestStreamThatLostItsProjectIsCutOff(t *testing.T) {
	t.Parallel()
	g := newRig(t)
	f := g.followStream(t, g.serve().URL, "/projects/one/events/stream")
	g.ok(http.StatusOK, "PATCH", "/projects/one", `{"slug":"renamed"}`, nil)
	if _, err := f.read.ReadString('\n'); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the stream ended with %v", err)
	}
}

func takesWait(t reflect.Type) bool {
	return t != nil && slices.ContainsFunc(bind.Fields(t), func(f bind.Field) bool { return f.Name == "wait" })
}
