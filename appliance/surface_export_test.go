package appliance

import "github.com/prometheus/client_golang/prometheus"

// Collector has every metric, also those without a sample yet.
func (a *Appliance) Collector() prometheus.Collector { return a.registry }
