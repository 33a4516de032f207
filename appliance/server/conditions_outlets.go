package server

import (
	"context"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/appliance/attention"
	"signalbox/appliance/condition"
	"signalbox/appliance/ops/doctor"
)

// conditionMetrics has a series for every condition, and the gauges that rows name.
type conditionMetrics struct {
	attention *attention.Service
	cases     *prometheus.Desc
	gauges    map[*condition.Condition]*prometheus.Desc
}

func newConditionMetrics(s *attention.Service) conditionMetrics {
	m := conditionMetrics{attention: s, gauges: map[*condition.Condition]*prometheus.Desc{}}
	m.cases = prometheus.NewDesc("signalbox_conditions", "Entries that need attention, by condition; -1 if it cannot be checked.",
		[]string{"condition", "level"}, nil)
	for _, row := range condition.All() {
		if row.Gauge.Name != "" {
			m.gauges[row] = prometheus.NewDesc(row.Gauge.Name, row.Gauge.Help, nil, nil)
		}
	}
	return m
}

// Describe implements prometheus.Collector.
func (m conditionMetrics) Describe(out chan<- *prometheus.Desc) {
	out <- m.cases
	for _, desc := range m.gauges {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (m conditionMetrics) Collect(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), scrapeTimeout)
	defer cancel()
	found := m.attention.Check(ctx, func(*condition.Condition) bool { return true })
	for _, row := range condition.All() {
		out <- prometheus.MustNewConstMetric(m.cases, prometheus.GaugeValue, float64(found.Count(row)), row.Name, row.Level.String())
	}
	for row, desc := range m.gauges {
		out <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(found.Count(row)))
	}
}

// degradedBy returns the titles of the conditions that make the status degraded.
func (s *services) degradedBy(ctx context.Context) (titles []string) {
	found := s.attention.Check(ctx, func(row *condition.Condition) bool { return row.Degrades })
	for _, row := range condition.All() {
		if found.Count(row) > 0 {
			titles = append(titles, row.Title)
		}
	}
	return titles
}

// withConditions adds one result to the doctor's report for each condition that holds.
func (s *services) withConditions(ctx context.Context, report doctor.Report) doctor.Report {
	found := s.attention.Check(ctx, func(row *condition.Condition) bool { return !row.Doctor.Measured })
	for _, row := range condition.All() {
		cases := found.Of(row)
		if len(cases) == 0 {
			continue
		}
		first := cases[0]
		r := doctor.Result{Check: doctor.Check(row.Doctor.Check), Level: doctor.Level(row.Doctor.Level),
			Found: first.Finding.Text, Remedy: first.Finding.Remedy}
		if r.Found == "" {
			r.Found = "Needs attention: " + first.Title + "."
			r.Remedy = "Run `" + first.Next + "`."
		}
		if found.Count(row) > 1 {
			r.Found += fmt.Sprintf(" `signalbox status` has %d more of this kind.", found.Count(row)-1)
		}
		report = report.With(r)
	}
	return report
}
