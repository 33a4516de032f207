package console_test

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestUserSetsUpAMentionChannel(t *testing.T) {
	t.Parallel()
	receiver := httptest.NewServer(http.NotFoundHandler())
	defer receiver.Close()
	r := newRoomRig(t)
	r.mia.get("/mentions/channel").shows("Chat or push")
	r.mia.post("/mentions/channel", "kind", "webhook", "settings.url", "nonsense").is(422, "https://")
	r.mia.post("/mentions/channel", "kind", "webhook", "settings.url", receiver.URL).shows("whsec_")
	r.mia.post("/mentions/test").shows(receiver.URL, "has no public address")
	r.ben.get("/mentions").shows("only in the console")
	r.mia.post("/mentions/off").shows("only in the console")
}
