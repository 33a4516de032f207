//go:build interop

package e2e

import (
	"bytes"
	"context"
	"os"
	"syscall"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
)

// playArchive has an operator copy a folder between two daemons, whose verification waits for the script, and decide about a held job.
func (s *consoleSite) playArchive(t *testing.T) {
	laptop := appliancetest.NewMachine(t, s.shop.URL, s.shop.DataDir, "laptop")
	vault := appliancetest.NewMachine(t, s.shop.URL, s.shop.DataDir, "vault", appliancetest.SeesOutboxOf(laptop))
	laptop.Put(appliancetest.ContentRoot, "holiday/beach/1.jpg", bytes.Repeat([]byte("a"), 2048))
	laptop.Put(appliancetest.ContentRoot, "holiday/hills/2.jpg", bytes.Repeat([]byte("b"), 1024))
	if err := syscall.Mkfifo(laptop.Path(appliancetest.ContentRoot, "holiday/pipe"), 0o600); err != nil {
		t.Fatal(err)
	}
	gate, open := context.WithCancel(t.Context())
	vault.Options.Reached = func(point string) {
		if point == "verify: read" {
			<-gate.Done()
		}
	}
	s.shop.Connect(laptop, 1, vault)
	given := map[string]any{"pictures": os.Getenv("SIGNALBOX_SCREENSHOTS")}
	s.play(t, "archive.js#copy", given, browser.Favours{"verify": func([]string) any { open(); return nil }})
	s.shop.FillHeldJob()
	s.play(t, "archive.js#heldByKeyboard", given, nil)
}
