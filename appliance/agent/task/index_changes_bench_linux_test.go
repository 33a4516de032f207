package task_test

import "testing"

// BenchmarkRebuild reports what it costs to drop a segment's index and build it again.
func BenchmarkRebuild(b *testing.B) {
	for name, change := range map[string]string{
		"late_change": `UPDATE tasks SET result = '1' WHERE task_no = 6000`,
		"retention":   `DELETE FROM tasks WHERE task_no = (SELECT min(task_no) FROM tasks)`,
	} {
		b.Run(name, func(b *testing.B) {
			g := newIngestRig(b)
			g.addLargeGroup()
			g.writeMonth(20000)
			var rebuilding, idle cost
			for b.Loop() {
				idle.add(g, func() { g.index() }) // a quiet round, so that the segment need not wait
				rebuilding.add(g, func() {
					g.exec(change)
					g.index()
				})
			}
			b.ReportMetric(rebuilding.cpu/1000/float64(b.N), "cpu_ms")
			b.ReportMetric(rebuilding.written/1000/float64(b.N), "written_KB")
			b.ReportMetric(0, "ns/op")
		})
	}
}
