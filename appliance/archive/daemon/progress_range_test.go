package daemon_test

import (
	"math"
	"testing"
)

// Archive 3.1. In an ADOPT, VERIFY spans 15 to 95 % of the job.
func TestReportedFractionsAreClamped(t *testing.T) {
	bubble(t, func(t *testing.T) {
		r := newRig(t)
		r.start()
		w := r.accept()
		p := newAdopt()
		p.assigned(w)
		w.accepted(p.execute(verify, 1))
		worker := r.call("run")
		p.took(w, started)

		for i, c := range []struct{ given, step, overall float64 }{{1.5, 1, 0.95}, {-1, 0, 0.15}, {math.NaN(), 0, 0.15}} {
			report := bytesDone(uint64(i + 1))
			report.FractionComplete = c.given
			worker.task.Progress(report)
			r.until("a PROGRESS", func() bool { return len(r.outbox(p)) == i+2 })
			got := p.took(w, progress).GetProgress()
			if got.GetFractionComplete() != c.step || got.GetOverallFractionComplete() != c.overall {
				t.Errorf("%v is sent as %v", c.given, got)
			}
		}
	})
}
