// Package ssotest has a mock OpenID Connect provider. The tests of package sso run one suite against it and against a real one.
package ssotest

import (
	"crypto/ed25519"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"golang.org/x/oauth2"

	"signalbox/appliance/appliancetest/testkit"
)

// Secret is the client secret, and part of every code and access token, so that one search finds a leak of any of them.
const Secret = "confidential-and-at-least-32-bytes-long"

type claims = map[string]any

// Provider says whatever a test wants, also what no real provider would. Change its fields only inside Locked.
type Provider struct {
	Issuer    string
	Signer    ed25519.PrivateKey
	Published ed25519.PublicKey
	UserInfo  map[string]any
	Broken    string // paths that begin so fail, and quote a secret

	mu     sync.Mutex
	grants map[grant]string // ID tokens
}

type grant struct{ code, challenge, redirect string }

// Start starts a provider that lasts as long as the test.
func Start(t testing.TB) *Provider {
	p := &Provider{grants: map[grant]string{}}
	p.Published, p.Signer, _ = ed25519.GenerateKey(nil)
	server := httptest.NewUnstartedServer(http.HandlerFunc(p.serve))
	p.Issuer = "http://" + server.Listener.Addr().String()
	server.Start()
	t.Cleanup(server.Close)
	return p
}

// Locked makes a change while no request is served.
func (p *Provider) Locked(change func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	change()
}

// Authorize signs a user in at the address to which the browser was sent, and returns the URL of the callback.
func (p *Provider) Authorize(address string, now time.Time, user map[string]any) string {
	q, code := testkit.Must(url.Parse(address)).Query(), Secret+rand.Text()
	all := jwt.MapClaims{"iss": p.Issuer, "aud": q.Get("client_id"), "exp": now.Unix() + 3600, "nonce": q.Get("nonce")}
	if q.Get("prompt") == "login" && q.Get("max_age") == "0" {
		all["auth_time"] = now.Unix()
	}
	maps.Copy(all, user)
	p.Locked(func() {
		p.UserInfo = user
		p.grants[grant{code, q.Get("code_challenge"), q.Get("redirect_uri")}] =
			testkit.Must(jwt.NewWithClaims(jwt.SigningMethodEdDSA, all).SignedString(p.Signer))
	})
	return q.Get("redirect_uri") + "?code=" + code + "&state=" + q.Get("state")
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	status, body := 400, claims{"error": "invalid_grant"}
	g := grant{r.FormValue("code"), oauth2.S256ChallengeFromVerifier(r.FormValue("code_verifier")), r.FormValue("redirect_uri")}
	_, password, _ := r.BasicAuth()
	switch path := r.URL.Path; {
	case p.Broken != "" && strings.HasPrefix(path, p.Broken):
		status, body = 500, claims{"error": Secret}
	case path == "/.well-known/openid-configuration":
		status, body = 200, claims{"issuer": p.Issuer, "authorization_endpoint": p.Issuer + "/auth", "token_endpoint": p.Issuer + "/token",
			"jwks_uri": p.Issuer + "/keys", "userinfo_endpoint": p.Issuer + "/me", "id_token_signing_alg_values_supported": []string{"EdDSA"}}
	case path == "/keys":
		status, body = 200, claims{"keys": []claims{{"kty": "OKP", "crv": "Ed25519", "x": base64.RawURLEncoding.EncodeToString(p.Published)}}}
	case path == "/me":
		status, body = 200, p.UserInfo
	case path == "/token" && password != Secret:
		status, body = 401, claims{"error": "invalid_client"}
	case path == "/token" && p.grants[g] != "":
		status, body = 200, claims{"access_token": Secret, "token_type": "Bearer", "id_token": p.grants[g]}
		delete(p.grants, g)
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body)
}
