package transport

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"signalbox/appliance/kit/fault"
)

// Reasons for not being ready (agents H.7).
const (
	ReasonStarting  = "starting"
	ReasonMigrating = "migrating"
	ReasonDatabase  = "database"
	ReasonDraining  = "draining"
)

// Readiness says whether the appliance takes work. It begins as starting; Ready and Drain move it on, and a database
// check is asked at each look. Safe for concurrent use.
type Readiness struct {
	state atomic.Int32
	check func(context.Context) error
}

const (
	stateStarting int32 = iota
	stateReady
	stateDraining
	stateMigrating
)

// readyCheckTimeout bounds the database check: an orchestrator's probe gives up after a few seconds.
const readyCheckTimeout = 2 * time.Second

// NewReadiness returns the state of an appliance that is starting. check asks the database for a sign of life and may be
// nil.
func NewReadiness(check func(context.Context) error) *Readiness { return &Readiness{check: check} }

// Ready ends the start. It does not undo a drain.
func (r *Readiness) Ready() { r.state.CompareAndSwap(stateStarting, stateReady) }

// Drain ends readiness for good.
func (r *Readiness) Drain() { r.state.Store(stateDraining) }

// Reason returns why the appliance is not ready, "" when it is.
func (r *Readiness) Reason(ctx context.Context) string {
	switch r.state.Load() {
	case stateStarting:
		return ReasonStarting
	case stateMigrating:
		return ReasonMigrating
	case stateDraining:
		return ReasonDraining
	}
	if r.check == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, readyCheckTimeout)
	defer cancel()
	if r.check(ctx) != nil {
		return ReasonDatabase
	}
	return ""
}

// Health is the response of the health checks.
type Health struct {
	Status string `json:"status"`
	Reason string `json:"reason,omitempty"`
}

// Routes adds /healthz, /readyz, /api/v1/health and /api/v1/health/ready (agents H.7).
func (r *Readiness) Routes(mux Router) {
	health := func(w http.ResponseWriter, req *http.Request) {
		WriteJSON(w, req, http.StatusOK, Health{Status: "ok"})
	}
	ready := func(w http.ResponseWriter, req *http.Request) {
		if reason := r.Reason(req.Context()); reason != "" {
			WriteJSON(w, req, http.StatusServiceUnavailable, Health{Status: "unready", Reason: reason})
			return
		}
		WriteJSON(w, req, http.StatusOK, Health{Status: "ready"})
	}
	mux.HandleFunc("GET /healthz", health)
	mux.HandleFunc("GET /api/v1/health", health)
	mux.HandleFunc("GET /health", health) // clients of rooms find the base URL by it (rooms H.8)
	mux.HandleFunc("GET /readyz", ready)
	mux.HandleFunc("GET /api/v1/health/ready", ready)
}

// Migrating answers for an appliance whose database is being migrated: alive, not ready, and 503 on every other route.
func Migrating() http.Handler {
	var r Readiness
	r.state.Store(stateMigrating)
	mux := http.NewServeMux()
	r.Routes(mux)
	mux.HandleFunc("/", func(w http.ResponseWriter, req *http.Request) {
		err := fault.New(fault.Unavailable, "the server is migrating its database after an upgrade; its log shows the progress")
		err.Retry = 5 * time.Second
		WriteError(w, req, err)
	})
	return mux
}
