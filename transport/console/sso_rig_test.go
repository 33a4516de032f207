package console_test

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
	"golang.org/x/oauth2"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/config"
	"signalbox/transport/console"
)

// confidential is part of the client secret, the proxy's secret, and every code and access token.
const confidential = "confidential-and-at-least-32-bytes-long"

type claims = map[string]any

// userClaims describes name@example.org, with more claims in pairs.
func userClaims(name string, more ...any) claims {
	c := claims{"sub": "id-" + name, "name": hostile, "email": name + "@example.org", "email_verified": true}
	for i := 0; i < len(more); i += 2 {
		c[more[i].(string)] = more[i+1]
	}
	return c
}

// ssoRig is a server with a provider that says whatever the test wants, also what no real one would. TestInteropSingleSignOn
// has a real one.
type ssoRig struct {
	*appliancetest.Server
	t      *testing.T
	issuer string

	mu        sync.Mutex
	signer    ed25519.PrivateKey
	published ed25519.PublicKey
	grants    map[string]string // ID tokens by code and PKCE challenge
	userInfo  claims
	broken    string // paths that begin so fail, and quote a secret
}

func newSSORig(t *testing.T, change func(*config.Config)) *ssoRig {
	r := &ssoRig{t: t, grants: map[string]string{}}
	r.published, r.signer, _ = ed25519.GenerateKey(nil)
	provider := httptest.NewUnstartedServer(r)
	r.issuer = "http://" + provider.Listener.Addr().String()
	provider.Start()
	t.Cleanup(provider.Close)
	logs := t.TempDir()
	log := testkit.Must(os.Create(filepath.Join(logs, "log")))
	t.Cleanup(func() { log.Close() })
	r.Server = stoppedClock(t, appliancetest.WithLog(log), appliancetest.WithConfig(func(c *config.Config) {
		c.Server.PublicURL = "http://localhost"
		c.OIDC = config.OIDC{Issuer: r.issuer, ClientID: "box", ClientSecret: config.NewSecret(confidential), AllowedDomains: []string{"Example.org"}}
		if change != nil {
			change(c)
		}
	}))
	t.Cleanup(func() {
		r.Stop()
		for _, text := range []string{confidential, "eyJhbGciOi"} { // how every ID token begins
			if found := append(testkit.FilesWith(t, logs, text), testkit.FilesWith(t, r.Config.DataDir, text)...); len(found) > 0 {
				t.Errorf("%s is in %s", text, found)
			}
		}
	})
	return r
}

func (r *ssoRig) locked(change func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change()
}

func (r *ssoRig) reconfigure(change func(*config.Config)) {
	r.Stop()
	change(r.Config)
	r.Restart()
}

func (r *ssoRig) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	status, body := 400, claims{"error": "invalid_grant"}
	grant := req.FormValue("code") + oauth2.S256ChallengeFromVerifier(req.FormValue("code_verifier"))
	_, password, _ := req.BasicAuth()
	switch path := req.URL.Path; {
	case r.broken != "" && strings.HasPrefix(path, r.broken):
		status, body = 500, claims{"error": confidential}
	case path == "/.well-known/openid-configuration":
		status, body = 200, claims{"issuer": r.issuer, "authorization_endpoint": r.issuer + "/auth", "token_endpoint": r.issuer + "/token",
			"jwks_uri": r.issuer + "/keys", "userinfo_endpoint": r.issuer + "/me", "id_token_signing_alg_values_supported": []string{"EdDSA"}}
	case path == "/keys":
		status, body = 200, claims{"keys": []claims{{"kty": "OKP", "crv": "Ed25519", "x": base64.RawURLEncoding.EncodeToString(r.published)}}}
	case path == "/me":
		status, body = 200, r.userInfo
	case path == "/token" && password == confidential && r.grants[grant] != "":
		status, body = 200, claims{"access_token": confidential, "token_type": "Bearer", "id_token": r.grants[grant]}
		delete(r.grants, grant)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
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
	q, code := testkit.Must(url.Parse(address)).Query(), confidential+rand.Text()
	all := jwt.MapClaims{"iss": r.issuer, "aud": q.Get("client_id"), "exp": r.Now().Unix() + 3600, "nonce": q.Get("nonce")}
	if q.Get("prompt") == "login" && q.Get("max_age") == "0" {
		all["auth_time"] = r.Now().Unix()
	}
	maps.Copy(all, user)
	r.locked(func() {
		r.userInfo = user
		r.grants[code+q.Get("code_challenge")] = testkit.Must(jwt.NewWithClaims(jwt.SigningMethodEdDSA, all).SignedString(r.signer))
	})
	return strings.TrimPrefix(q.Get("redirect_uri"), "http://localhost"+console.Prefix) + "?code=" + code + "&state=" + q.Get("state")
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
