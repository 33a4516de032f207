package services

import (
	"net/http"
	"testing"
	"time"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/transport/api/shape"
)

func TestFixtureWorkersKeepBeating(t *testing.T) {
	t.Parallel()
	const timeout = time.Second
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Agent.OfflineTimeout = config.Duration(timeout) }))
	s.CeleryWorker(s.Mint("web"), "w@vm")
	silentAt := s.Now().Add(timeout)
	s.Eventually("the worker is online after its first heartbeat has expired", func() bool {
		var workers []shape.Worker
		s.Do("GET", "/projects/default/workers", nil, http.StatusOK, &workers)
		return workers[0].State == "online" && time.Time(*workers[0].LastHeartbeat).After(silentAt)
	})
}
