//go:build interop

package e2e

import (
	"os"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/needs"
)

// TestInteropDemoTour does the three things that the demo suggests.
func TestInteropDemoTour(t *testing.T) {
	needs.Linux(t)
	t.Parallel()
	chromium := browser.Start(t)
	d := launchDemo(t, buildBinary(t), appliancetest.ShortDir(t)).ready()
	chromium.Play(t, "demo.js", map[string]any{"link": d.Link, "pictures": os.Getenv("SIGNALBOX_SCREENSHOTS")}, browser.Favours{
		"intact": func([]string) any { return d.photoIsIntact() },
		"await the retry": func([]string) any {
			d.awaitRetry()
			return nil
		},
	})
	d.must(d.signal(syscall.SIGTERM))
	d.leftNothing()
}
