//go:build interop

package e2e

import (
	"fmt"
	"os/exec"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
)

func BenchmarkCeleryModule(b *testing.B) {
	for _, pool := range []string{"prefork", "solo"} {
		b.Run(pool, func(b *testing.B) {
			m := withModule(&rig{t: b, tools: findTools(b), dir: appliancetest.ShortDir(b)}, "-module")
			cmd := exec.CommandContext(b.Context(), m.tools.python, "module_cost.py", pool)
			cmd.Env, cmd.Dir = append(m.pythonEnv(), m.env...), m.tools.source
			var without, with float64
			testkit.Must(fmt.Sscan(string(testkit.Must(cmd.Output())), &without, &with))
			b.ReportMetric(without, "µs/task")
			b.ReportMetric(100*(with-without)/without, "%added")
		})
	}
}
