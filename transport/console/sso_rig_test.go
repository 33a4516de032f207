package console_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/transport/console"
	"signalbox/transport/sso/ssotest"
)

// confidential is part of the client secret, the proxy's secret, and every code and access token.
const confidential = ssotest.Secret

type claims = map[string]any

// userClaims describes name@example.org, with more claims in pairs.
func userClaims(name string, more ...any) claims {
	c := claims{"sub": "id-" + name, "name": hostile, "email": name + "@example.org", "email_verified": true}
	for i := 0; i < len(more); i += 2 {
		c[more[i].(string)] = more[i+1]
	}
	return c
}

// ssoRig is a server with a mock provider.
type ssoRig struct {
	*appliancetest.Server
	t        *testing.T
	provider *ssotest.Provider
	logs     string // directory
}

func newSSORig(t *testing.T, change func(*config.Config)) *ssoRig {
	r := &ssoRig{t: t, provider: ssotest.Start(t), logs: t.TempDir()}
	log := testkit.Must(os.Create(filepath.Join(r.logs, "log")))
	t.Cleanup(func() { log.Close() })
	r.Server = stoppedClock(t, appliancetest.WithLog(log), appliancetest.WithConfig(func(c *config.Config) {
		c.Server.PublicURL = "http://localhost"
		c.OIDC = config.OIDC{Issuer: r.provider.Issuer, ClientID: "box", ClientSecret: config.NewSecret(confidential), AllowedDomains: []string{"Example.org"}}
		if change != nil {
			change(c)
		}
	}))
	t.Cleanup(func() {
		r.Stop()
		for _, text := range []string{confidential, "eyJhbGciOi"} { // how every ID token begins
			if found := append(testkit.FilesWith(t, r.logs, text), testkit.FilesWith(t, r.Config.DataDir, text)...); len(found) > 0 {
				t.Errorf("%s is in %s", text, found)
			}
		}
	})
	return r
}

func (r *ssoRig) reconfigure(change func(*config.Config)) {
	r.Stop()
	change(r.Config)
	r.Restart()
}

// leave opens a page that redirects to the provider, and returns that address.
func (v *visitor) leave(path string) string {
	v.t.Helper()
	v.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	defer func() { v.client.CheckRedirect = nil }()
	return v.get(path).is(http.StatusSeeOther).header.Get("Location")
}

// authorize signs a user in at the provider's address, and returns the callback.
func (r *ssoRig) authorize(address string, user claims) string {
	return strings.TrimPrefix(r.provider.Authorize(address, r.Now(), user), "http://localhost"+console.Prefix)
}

const ssoStart = "/in/sso?next=/console/account"

func (r *ssoRig) trip(v *visitor, start string, user claims) seen {
	r.t.Helper()
	return v.get(r.authorize(v.leave(start), user))
}

func (r *ssoRig) stranger() *visitor { return stranger(r.t, r.Server) }

func (r *ssoRig) try(user claims) seen {
	r.t.Helper()
	return r.trip(r.stranger(), ssoStart, user)
}

func (r *ssoRig) signIn(user claims) *visitor {
	r.t.Helper()
	v := r.stranger()
	r.trip(v, ssoStart, user).shows("You are signed in as")
	return v
}

// userPath is that of name@example.org, in the API and in the console.
func (r *ssoRig) userPath(name string) string {
	return "/people/" + uuid.MustParse(r.Text("SELECT hex(id) FROM people WHERE email = ?", name+"@example.org")).String()
}
