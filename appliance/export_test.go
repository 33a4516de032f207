package appliance

import (
	"context"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/transport"
)

// Patterns lists the routes of the main listener.
func (a *Appliance) Patterns() (all []string) {
	a.addRoutes(transport.RouterFunc(func(pattern string, _ http.Handler) { all = append(all, pattern) }))
	return all
}

// SweepStarted takes one turn of the worker that asks about tasks which have been running for long.
func (a *Appliance) SweepStarted(ctx context.Context) (int, error) {
	return a.services.agents.sweepStarted(ctx)
}

// Collector has every metric, also those without a sample yet.
func (a *Appliance) Collector() prometheus.Collector { return a.registry }
