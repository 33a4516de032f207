package console_test

import (
	"net/http"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
)

func TestSetupFitsTheOwnAuthority(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t, appliancetest.WithConfig(func(c *config.Config) { c.Server.TLSMode = config.TLSInternal }))
	admin := signedIn(t, s, "admin")
	const form = "/p/default/agents/new"
	minted := admin.post(form, "name", "web", "address", s.URL()).is(http.StatusOK).shows("make the worker trust it")
	if n := strings.Count(minted.text(), strings.Fields(s.Appliance().Authority().PEM)[2]); n != 5 { // the example, and four ways to run a worker
		t.Errorf("the authority is in %d of steps and example", n)
	}
	admin.post(form, "name", "far", "address", "https://proxy.example").shows("Waiting for far").lacks("SSL_CERT_FILE")
	admin.get("/p/default/agents/" + s.Mint("old").ID.String() + "/setup").shows("SSL_CERT_FILE")
	admin.get("/system").shows("Certificate", "Built-in CA", "running normally")
}
