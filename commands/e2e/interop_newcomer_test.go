//go:build interop

package e2e

import (
	"os"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
)

// TestInteropNewcomer pastes the console's example into a shell. That installs the published Celery agent anew each time, as
// it does for a newcomer.
func TestInteropNewcomer(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, dir: appliancetest.ShortDir(t), server: newProcess(t, buildBinary(t))}
	r.server.start()
	var link any
	(&proxied{t: t, server: r.server}).cli(&link, "console", "link")
	browser.Run(t, "newcomer.js", link, browser.Favours{"paste": func(args []string) any {
		r.startDaemon("example", "sh", append(os.Environ(), "TMPDIR="+r.dir, "Z4J_HOME="+r.dir+"/z4j"), "-c", args[0])
		return nil
	}})
}
