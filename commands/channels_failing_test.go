package commands

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/commands/cli"
)

func TestChannelIsFailingFromADeadMessageUntilOneArrives(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/gone" {
			w.WriteHeader(http.StatusGone)
		}
	}))
	t.Cleanup(receiver.Close)
	run := expecting(t, appliancetest.Start(t))
	const list = "notifications channels list"
	run(cli.ExitOK, "", "notifications channels create ops --kind webhook --url "+receiver.URL+"/gone")
	run(cli.ExitOK, " on ", list)

	run(cli.ExitFailed, "410", "notifications send ops hello --wait")
	run(cli.ExitOK, " failing ", list)
	run(cli.ExitOK, `"is_failing":true`, "notifications channels update ops --name ops --json")

	run(cli.ExitOK, "", "notifications channels update ops --url "+receiver.URL)
	run(cli.ExitOK, "delivered", "notifications send ops hello --wait")
	run(cli.ExitOK, " on ", list)
}
