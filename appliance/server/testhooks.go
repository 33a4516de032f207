package server

import (
	"context"
	"net/http"

	"signalbox/appliance/ops/doctor"
	"signalbox/transport"
	"signalbox/transport/session"
)

// Patterns lists the routes of the main listener, so that end-to-end tests can check every one.
func (a *Appliance) Patterns() (all []string) {
	a.addRoutes(transport.RouterFunc(func(pattern string, _ http.Handler) { all = append(all, pattern) }))
	return all
}

// SweepStarted reconciles long-running tasks once, so that end-to-end tests need not wait for the background worker.
func (a *Appliance) SweepStarted(ctx context.Context) (int, error) {
	return a.services.agents.sweepStarted(ctx)
}

// CheckConditions takes one turn of the watcher, so that end-to-end tests know when it has seen a change.
func (a *Appliance) CheckConditions(ctx context.Context) {
	a.services.watcher.EndPauses()
	_ = a.services.watcher.Turn(ctx)
}

// Sessions are the WebSockets of all planes, so that end-to-end tests can wait for a handshake or a clean-up.
func (a *Appliance) Sessions() *session.Group { return a.sessions }

// NoticeStorage judges the data directory as a start would on such storage, which end-to-end tests cannot mount.
func (a *Appliance) NoticeStorage(s doctor.Storage) { a.noticeStorage(s) }
