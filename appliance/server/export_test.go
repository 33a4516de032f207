package server

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Collector has every metric, also those without a sample yet.
func (a *Appliance) Collector() prometheus.Collector { return a.registry }
