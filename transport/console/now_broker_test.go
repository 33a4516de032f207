package console_test

import (
	"net/http"
	"testing"

	"signalbox/appliance/appliancetest"
)

func TestNowIsNotAllClearWhileABrokerCannotBeRead(t *testing.T) {
	t.Parallel()
	s := appliancetest.Start(t)
	s.Mint("web")
	s.Room("plaza")
	s.Do("POST", "/projects/default/brokers", map[string]any{"url": "redis+socket://" + s.Config.DataDir + "/typo.sock"}, http.StatusOK, nil)
	signedIn(t, s, "admin").get("/").shows("A broker cannot be read").lacks("All clear", "the broker is connected")
}
