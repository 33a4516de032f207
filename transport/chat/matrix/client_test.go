package matrix

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/room/bridge/chat"
)

func TestBadOptionsNameTheirField(t *testing.T) {
	for o, field := range map[Options]string{
		{URL: "chat.test", Token: "secret"}:                  "url:",
		{URL: "https://a:secret@chat.test", Token: "secret"}: "url:",
		{URL: "https://chat.test/#/room", Token: "secret"}:   "url:",
		{URL: "https://chat.test", Token: "secret\n"}:        "token:",
	} {
		_, err := New(o)
		if err == nil || !strings.HasPrefix(err.Error(), field) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%+v: %v", o, err)
		}
	}
}

// What a proxy says while the homeserver is down must not drop a message or break a pair.
func TestResponsesOfAProxyAreRetried(t *testing.T) {
	for _, status := range []int{200, 307, 400, 403, 404, 429, 502} {
		proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/elsewhere" {
				t.Error("a redirect was followed")
			}
			w.Header().Set("Location", "/elsewhere")
			w.WriteHeader(status)
			_, _ = io.WriteString(w, "<html>"+r.Header.Get("Authorization"))
		}))
		defer proxy.Close()
		s := testkit.Must(New(Options{URL: proxy.URL, Token: "secret"}))
		s.self.Store(new("@bot:x"))
		_, loginErr := Login(t.Context(), nil, proxy.URL, "bot", "secret")
		_, putErr := s.put(t.Context(), chat.Outgoing{ChannelID: "!r"}, content{})
		_, checkErr := s.whyBroken(t.Context(), "!r")
		for _, err := range []error{loginErr, putErr, checkErr, s.Delete(t.Context(), "!r", "$e")} {
			if err == nil || errors.Is(err, chat.ErrRejected) || strings.Contains(err.Error(), "secret") {
				t.Errorf("%d: %v", status, err)
			}
		}
	}
}

func TestAReplyForTheChannelLeavesItsThread(t *testing.T) {
	home := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"event_id":"$root"}`)
	}))
	defer home.Close()
	s := testkit.Must(New(Options{URL: home.URL, Token: "secret"}))
	for inChannel, want := range map[bool]string{false: relThread, true: ""} {
		r, err := s.thread(t.Context(), chat.Outgoing{ChannelID: "!r", ThreadID: "$root", InChannel: inChannel})
		if err != nil || r.Type != want || r.ReplyTo.ID != "$root" {
			t.Errorf("in the channel: %t: %+v, %v", inChannel, r, err)
		}
	}
}
