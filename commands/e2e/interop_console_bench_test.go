//go:build interop

package e2e

import (
	"strconv"
	"testing"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest/browser"
)

// consoleBounds are where BenchmarkConsoleInBrowser fails: at the budget for counts, at three times the budget for times.
var consoleBounds = map[string]float64{"updates/s": 2, "KB/s": 64, "ms-to-paint": 3 * 1000, "%main-thread": 3 * 10}

// BenchmarkConsoleInBrowser measures the first paint of the list of tasks with the processor slowed four times, and what 5,000
// events a second cost an open page. In the list of running tasks, each update replaces every row.
func BenchmarkConsoleInBrowser(b *testing.B) {
	s := newConsoleSite(b, browser.Start(b), directly)
	s.shop.FillTasks()
	for _, c := range []struct{ name, script, path string }{
		{"paint", "budgets.js#firstPaint", ""},
		{"now", "budgets.js#underLoad", "/"},
		{"tasks", "budgets.js#underLoad", "/p/default/tasks"},
		{"running", "budgets.js#underLoad", "/p/default/tasks?state=started&name=load"},
	} {
		b.Run(c.name, func(b *testing.B) {
			favours := browser.Favours{
				"load": func([]string) any { b.ReportMetric(s.load(15*time.Second), "events/s"); return nil },
				"metric": func(args []string) any {
					value, err := strconv.ParseFloat(args[1], 64)
					if bound := consoleBounds[args[0]]; err != nil || value > bound {
						b.Errorf("%s %s, the bound is %v", args[1], args[0], bound)
					}
					b.ReportMetric(value, args[0])
					return nil
				},
			}
			for b.Loop() {
				s.play(b, c.script, map[string]any{"path": c.path}, favours)
			}
		})
	}
}

// load reports 500 events ten times a second, and returns the events a second that the server took. A task's start is two
// events, and its end repeats them with a third.
func (s *consoleSite) load(span time.Duration) float64 {
	tick := time.NewTicker(time.Second / 10)
	defer tick.Stop()
	var running []string
	began, events := time.Now(), 0
	for ; time.Since(began) < span; <-tick.C {
		next := make([]string, 100)
		for i := range next {
			next[i] = uuid.NewString()
		}
		s.shop.Report("load", "started", next...)
		if running != nil {
			s.shop.Report("load", "success", running...)
		}
		events, running = events+2*len(next)+3*len(running), next
	}
	s.shop.Report("load", "success", running...)
	return float64(events) / time.Since(began).Seconds()
}
