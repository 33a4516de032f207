package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/records"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// slowRecords answers searches only when it is told to.
type slowRecords struct {
	Records
	begun chan struct{}
	end   chan struct{}
}

func (s *slowRecords) ListEvents(context.Context, int64, records.EventFilter, agent.Page) (agent.Stretch[task.Event], error) {
	s.begun <- struct{}{}
	<-s.end
	return agent.Stretch[task.Event]{}, nil
}

func (s *slowRecords) GetWorker(context.Context, int64, uuid.UUID) (task.Worker, error) {
	return task.Worker{Name: "w"}, nil
}

func TestOneSearchAtATime(t *testing.T) {
	slow := &slowRecords{begun: make(chan struct{}), end: make(chan struct{})}
	a := New(Services{Records: slow}, Options{})
	request := func(ctx context.Context) *call {
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
		r.SetPathValue("id", uuid.NewString())
		return &call{Request: r, w: httptest.NewRecorder(), status: http.StatusOK}
	}
	done := make(chan error)
	list := func(ctx context.Context) {
		_, err := a.listEvents(request(ctx), shape.EventsQuery{})
		done <- err
	}
	go list(t.Context())
	<-slow.begun

	gone, leave := context.WithCancel(t.Context())
	go list(gone)
	leave()
	if err := <-done; !fault.Is(err, fault.Canceled) {
		t.Errorf("gave up waiting: %v", err)
	}
	if _, err := a.getWorker(request(t.Context())); err != nil { // by its id: no search
		t.Error(err)
	}

	go list(t.Context())
	select {
	case <-slow.begun:
		t.Error("two searches at once")
	default:
	}
	slow.end <- struct{}{}
	if err := <-done; err != nil {
		t.Error(err)
	}
	<-slow.begun // the other's turn
	slow.end <- struct{}{}
	if err := <-done; err != nil {
		t.Error(err)
	}
}
