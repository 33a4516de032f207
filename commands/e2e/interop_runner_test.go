//go:build interop

package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/testkit"
)

// TestInteropRunnerFromTheSetupGuide pastes the console's lines for a server that signs its own certificate.
func TestInteropRunnerFromTheSetupGuide(t *testing.T) {
	t.Parallel()
	r := &rig{t: t, dir: appliancetest.ShortDir(t), server: newProcess(t, buildBinary(t))}
	r.server.args, r.server.scheme = []string{"--server-tls=internal"}, "https"
	r.server.start()
	var link map[string]any
	(&proxied{t: t, server: r.server}).cli(&link, "console", "link")
	env := []string{"HOME=" + r.dir, "PATH=" + filepath.Dir(r.server.binary) + ":" + os.Getenv("PATH"), "ANTHROPIC_API_KEY=the-model-key"}
	script := "#!/bin/sh\ngrep -q ponder && sleep 600\necho \"At your service, with $ANTHROPIC_API_KEY\"\n"
	testkit.NoError(t, os.WriteFile(filepath.Join(r.dir, "answer.sh"), []byte(script), 0o700))
	paste := func(lines string) *daemon {
		return r.startDaemon("runner", "sh", env, "-c", "cd\n"+strings.Replace(lines, "signalbox roomagents", "exec signalbox roomagents", 1))
	}
	var first *daemon
	var ownProgram string
	browser.Run(t, "room-runner.js", map[string]any{"link": link["link"], "pictures": os.Getenv("SIGNALBOX_SCREENSHOTS")}, browser.Favours{
		"start": func(args []string) any {
			first, ownProgram = paste(args[0]), args[1]
			return nil
		},
		"replace": func([]string) any {
			first.stop()
			paste(ownProgram)
			return nil
		},
	})
}
