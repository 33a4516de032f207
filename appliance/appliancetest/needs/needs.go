// Package needs skips tests that the machine cannot run. It imports nothing of the product, so every test can use it.
package needs

import (
	"os"
	"runtime"
	"testing"

	"signalbox/appliance/appliancetest/sweep"
)

// LinuxReason is what Linux logs. The report counts these tests without listing them.
const LinuxReason = "needs Linux"

// Linux skips the test on other systems: it runs an archive daemon, reads /proc or the like.
func Linux(t testing.TB) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip(LinuxReason)
	}
}

// RootReason is what Root logs. The report of `make test` recognises it and sums these tests up in one line.
const RootReason = "needs root"

// Root skips the test unless it runs as root on Linux.
func Root(t testing.TB) {
	t.Helper()
	Linux(t)
	if os.Geteuid() != 0 {
		t.Skip(RootReason)
	}
}

// TimeReason is what Time logs. The report counts these tests without listing them.
const TimeReason = "too slow for -short"

// Time skips a slow test under -short, which `make test` and `make race` set. `make test-all` runs it, and `make release-check`
// does so under the race detector too.
func Time(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip(TimeReason)
	}
}

// WholeSuiteReason is what WholeSuite logs. The report counts these tests without listing them.
const WholeSuiteReason = "not in the sample"

// WholeSuite leaves a costly test out of the sample that CI runs. Another test of its kind must stay in the sample.
// `make test-all`, `make interop` and `make release-check` run it.
func WholeSuite(t testing.TB) {
	t.Helper()
	if sweep.IsSample() {
		t.Skip(WholeSuiteReason)
	}
}

// TimeUnlessRace is Time for a test that `make race` must still run, because no quicker test covers its goroutines.
func TimeUnlessRace(t testing.TB) {
	t.Helper()
	if !raceDetector {
		Time(t)
	}
}
