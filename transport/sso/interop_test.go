//go:build interop

package sso_test

import (
	"net/http"
	"net/http/cookiejar"
	"testing"

	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/transport/sso/ssotest"
)

func TestInteropProvider(t *testing.T) {
	authorize := func(address string) string {
		client := http.Client{Jar: testkit.Must(cookiejar.New(nil)), CheckRedirect: func(r *http.Request, via []*http.Request) error {
			if r.URL.Host != via[0].URL.Host {
				return http.ErrUseLastResponse
			}
			return nil
		}}
		form := testkit.Must(client.Get(address))
		defer form.Body.Close()
		back := testkit.Must(client.Get(form.Request.URL.String() + "?login=ada"))
		defer back.Body.Close()
		return back.Header.Get("Location")
	}
	client := map[string]any{"client_id": clientID, "client_secret": ssotest.Secret, "redirect_uris": []string{redirectURL}}
	browser.Run(t, "sso-provider.js#lend", client, browser.Favours{"check": func(args []string) any {
		checkProvider(t, args[0], authorize)
		return nil
	}})
}
