//go:build interop

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
)

// TestInteropRunnerFromTheSetupGuide pastes the console's lines for a server that signs its own certificate.
func TestInteropRunnerFromTheSetupGuide(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, dir: appliancetest.ShortDir(t), server: newProcess(t, buildBinary(t))}
	r.server.args, r.server.scheme = []string{"--server-tls=internal"}, "https"
	r.server.start()
	var link map[string]any
	(&proxied{t: t, server: r.server}).cli(&link, "console", "link")
	env := []string{"HOME=" + r.dir, "PATH=" + filepath.Dir(r.server.binary) + ":" + os.Getenv("PATH")}
	command := strings.NewReplacer("signalbox roomagents", "exec signalbox roomagents",
		"echo Hello", `sh -c 'grep -q ponder && sleep 600; echo At your service'`)
	browser.Run(t, "room-runner.js", map[string]any{"link": link["link"], "pictures": os.Getenv("SIGNALBOX_SCREENSHOTS")}, browser.Favours{
		"start": func(args []string) any {
			r.startDaemon("runner", "sh", env, "-c", "cd\n"+command.Replace(args[0]))
			return nil
		},
	})
}
