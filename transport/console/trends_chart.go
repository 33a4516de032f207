package console

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"signalbox/transport/api/shape"
)

// chart is drawn as SVG whose coordinates are step and value. The page's script reads its numbers from there, so they are
// sent once.
type chart struct {
	ID, Title, Note string
	Unit            string // "count", "percent" or "ms"
	Curves          []curve
	Nothing         string // said when there is no curve
	LastStep        int
	Top             float64

	first int // steps before it were not counted
}

type curve struct{ Label, Colour, Path string }

// TopText labels the upper edge.
func (c chart) TopText() string {
	switch c.Unit {
	case "percent":
		return percentText(new(c.Top / 100))
	case "ms":
		return millis(c.Top)
	}
	return number(c.Top)
}

// draw adds a curve, unless all its values are NaN, which is a gap.
func (c *chart) draw(label, colour string, values []float64) {
	var path strings.Builder
	joined := false
	for i, value := range values {
		if math.IsNaN(value) || i < c.first {
			joined = false
			continue
		}
		format := "M%d %sh0" // the empty stroke makes a lone point a dot
		if joined {
			format = "L%d %s"
		}
		fmt.Fprintf(&path, format, i, strconv.FormatFloat(value, 'f', -1, 64))
		joined, c.Top = true, max(c.Top, value)
	}
	if path.Len() > 0 {
		c.Curves = append(c.Curves, curve{label, colour, path.String()})
	}
}

func countValues(counts []int64) []float64 {
	values := make([]float64, len(counts))
	for i, n := range counts {
		values[i] = float64(n)
	}
	return values
}

func gaugeValues(gauges []*int64) []float64 {
	values := make([]float64, len(gauges))
	for i, n := range gauges {
		if values[i] = math.NaN(); n != nil {
			values[i] = float64(*n)
		}
	}
	return values
}

// rateValues are percentages, rounded up so that a failure always shows. A step without tasks is 0/0: a gap.
func rateValues(p *shape.TrendPoints) []float64 {
	values := make([]float64, len(p.Finished))
	for i, n := range p.Finished {
		values[i] = math.Ceil(1e4*float64(p.Failed[i])/float64(n)) / 100
	}
	return values
}

// leadingSeries are those that get a curve.
func leadingSeries(t *shape.Trend) []shape.TrendSeries {
	named := slices.DeleteFunc(slices.Clone(t.Series), func(s shape.TrendSeries) bool { return s.Name == "" })
	return named[:min(len(named), trendCurves)]
}

func seriesColour(i int) string { return "series-" + strconv.Itoa(i) }

// trendCharts draws the total of t, or with apart its leading series. depths may be nil.
func trendCharts(t, depths *shape.Trend, apart bool) []chart {
	begin := func(id, title, note, unit, nothing string) chart {
		return chart{ID: id, Title: title, Note: note, Unit: unit, Nothing: nothing, Top: 1,
			LastStep: max(1, len(t.Total.Points.Finished)-1), first: firstCounted(t)}
	}
	const none = "No task finished in this period."
	finished := begin("finished", "Throughput", "tasks per "+seconds(t.StepSeconds), "count", none)
	rate := begin("rate", "Failure rate", "of finished tasks", "percent", none)
	runtime := begin("runtime", "Run time", "", "ms", "No run times were reported in this period.")
	if series := leadingSeries(t); apart && len(series) > 0 {
		runtime.Note = "p95"
		for i, s := range series {
			finished.draw(t.Label(&s), seriesColour(i), countValues(s.Points.Finished))
			rate.draw(t.Label(&s), seriesColour(i), rateValues(&s.Points))
			runtime.draw(t.Label(&s), seriesColour(i), gaugeValues(s.Points.P95MS))
		}
	} else {
		p := &t.Total.Points
		finished.draw("Finished", seriesColour(0), countValues(p.Finished))
		finished.draw("Failed", "bad", countValues(p.Failed))
		rate.draw("Failed", "bad", rateValues(p))
		runtime.draw("p50", seriesColour(0), gaugeValues(p.P50MS))
		runtime.draw("p95", seriesColour(3), gaugeValues(p.P95MS))
	}
	if depths == nil {
		return []chart{finished, rate, runtime}
	}
	depth := begin("depth", "Queue depth", "most tasks waiting", "count", "No queue’s depth is known for this period. "+
		"For Celery, connect the broker on the Queues page.")
	for i, s := range leadingSeries(depths) {
		depth.draw(depths.Label(&s), seriesColour(i), gaugeValues(s.Points.Depth))
	}
	if len(depth.Curves) == 0 {
		depth.draw("Waiting", seriesColour(0), gaugeValues(depths.Total.Points.Depth))
	}
	return []chart{finished, rate, runtime, depth}
}
