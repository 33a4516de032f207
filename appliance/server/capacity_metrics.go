package server

import (
	"math"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/appliance/ops/capacity"
)

// capacityMetrics reports the last measurements; a scrape makes none.
type capacityMetrics struct{ service *capacity.Service }

// Describe implements prometheus.Collector.
func (m capacityMetrics) Describe(ch chan<- *prometheus.Desc) { prometheus.DescribeByCollect(m, ch) }

// Collect implements prometheus.Collector.
func (m capacityMetrics) Collect(ch chan<- prometheus.Metric) {
	r := m.service.Latest()
	growth, left, fitting := math.NaN(), math.NaN(), math.NaN()
	if f := r.Forecast; f != nil {
		growth, left, fitting = float64(f.Growth+f.OutsideGrowth), f.FullIn, f.FittingDays
	}
	send := func(kind prometheus.ValueType, name, help string, value float64) {
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, nil), kind, value)
	}
	const level, total = prometheus.GaugeValue, prometheus.CounterValue
	send(level, "signalbox_disk_growth_bytes_per_day", "Growth of the database and other files; NaN without a forecast.", growth)
	send(level, "signalbox_disk_days_left", "Days until the disk is full; +Inf beyond a year, NaN without a forecast.", left)
	send(level, "signalbox_history_fitting_retention_days", "Days of history that would fit; NaN without a forecast.", fitting)
	send(level, "signalbox_database_used_bytes", "Size of the database without its free pages.", float64(r.Used))
	send(level, "signalbox_history_limit_bytes", "Size of the database at which history is deleted; 0 without a limit.", float64(r.LimitBytes))
	send(total, "signalbox_history_pruned_tasks_total", "Tasks that the size limit has deleted.", float64(r.Evicted.Tasks))
	send(total, "signalbox_history_pruned_events_total", "Events that the size limit has deleted.", float64(r.Evicted.Events))
	usage := prometheus.NewDesc("signalbox_disk_usage_bytes", "What takes the space on the data directory's disk.", []string{"part"}, nil)
	for _, p := range r.Parts() {
		ch <- prometheus.MustNewConstMetric(usage, level, float64(p.Bytes), p.Name)
	}
}
