package e2e

import (
	"net/http"
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestARetryWithoutArgumentsNamesTheRecordedOnes(t *testing.T) {
	s := appliancetest.Start(t, frozen())
	m := s.Mint("ws-1")
	ws := dial(t, m.Config)
	reportFailure(t, s, ws, "celery", "plain", `[7]`, `{}`)
	retryWith(t, s, m, http.StatusAccepted, "plain", `"recorded_arguments":false`)
	refuseForLackOfArguments(t, ws)
	s.Eventually("the refusal", func() bool { return s.Count(`SELECT count(*) FROM commands WHERE status = 'failed'`) == 1 })
	expectText(t, askProject(t, s, http.StatusOK, "GET", "/commands", ""), "add --recorded-arguments")
}
