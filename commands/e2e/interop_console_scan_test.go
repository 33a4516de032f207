//go:build interop

package e2e

import (
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/transport/console"
)

func TestInteropConsoleScansInSteps(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.WriteHistory(30_004)
	base := s.URL() + console.Prefix
	visitor := browser.Enter(t, sample.Open(t, s.URL(), s.Config.DataDir), base, nil, "operator")
	browser.Run(t, "scan.js#inSteps", map[string]any{"base": base, "cookies": visitor.Cookies()}, nil)
}
