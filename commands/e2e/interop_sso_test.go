//go:build interop

package e2e

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/appliancetest/browser"
	"signalbox/appliance/appliancetest/sample"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/appliance/appliancetest/usercache"
	"signalbox/transport/api/shape"
	"signalbox/transport/console"
)

// TestInteropSingleSignOn signs in at oidc-provider below a path prefix, through nginx and through oauth2-proxy. The provider is
// down when the server starts.
func TestInteropSingleSignOn(t *testing.T) {
	t.Parallel()
	const secret, password = "0123456789-a+secret/of:32-bytes%", "correct horse"
	program := oauth2Proxy(t)
	s := &consoleSite{t: t, chromium: browser.Start(t), server: newProcess(t, buildBinary(t))}
	proxy := &proxied{t: t, dir: appliancetest.ShortDir(t), port: testkit.FreePort(t), server: s.server}
	issuer, proxyURL := fmt.Sprintf("http://127.0.0.1:%d", testkit.FreePort(t)), fmt.Sprintf("http://localhost:%d", proxy.port)
	for _, setting := range []string{
		"OIDC_ISSUER=" + issuer, "OIDC_CLIENT_ID=signalbox", "OIDC_CLIENT_SECRET=" + secret, "OIDC_NAME=Acme",
		"OIDC_EXTRA_SCOPES=groups", "OIDC_ALLOWED_DOMAINS=example.org", "OIDC_ALLOWED_GROUPS=contractors", "OIDC_ROLES=admins=admin",
		"PROXY_AUTH_USER_HEADER=X-Forwarded-User", "PROXY_AUTH_EMAIL_HEADER=X-Forwarded-Email", "PROXY_AUTH_GROUPS_HEADER=X-Forwarded-Groups",
		"PROXY_AUTH_ADDRESSES=127.0.0.1", "PROXY_AUTH_SHARED_SECRET=" + secret, "PROXY_AUTH_ALLOWED_GROUPS=staff",
		"PROXY_AUTH_ROLES=staff=viewer,admins=operator",
	} {
		s.server.env = append(s.server.env, "SIGNALBOX_"+setting)
	}
	s.startBehindNginx(t, prefixStripped)
	s.base += console.Prefix
	s.shop = sample.Open(t, s.server.baseURL(), s.server.dir)
	s.shop.Call("POST", "/people", shape.NewUser{Name: "Ben", Email: "ben@example.org", Password: password}, nil)

	s.play(t, "sso.js", map[string]any{"issuer": issuer, "proxy": proxyURL, "secret": secret, "password": password}, browser.Favours{
		"cli": func(args []string) any {
			_, err := s.server.cli(args...)
			testkit.NoError(t, err)
			return nil
		},
		"proxy": func([]string) any {
			proxy.run(program, "--provider=oidc", "--oidc-issuer-url="+issuer, "--client-id=proxy", "--client-secret="+secret,
				"--scope=openid email profile groups", "--code-challenge-method=S256", "--email-domain=*", "--skip-provider-button",
				"--cookie-secret="+secret, "--cookie-secure=false", "--redirect-url="+proxyURL+"/oauth2/callback",
				fmt.Sprintf("--http-address=127.0.0.1:%d", proxy.port), "--upstream="+s.server.baseURL(), "--basic-auth-password="+secret)
			return nil
		},
	})
	for _, text := range []string{secret, "eyJhbGciOi"} { // how every ID token begins
		if found := testkit.FilesWith(t, s.server.dir, text); len(found) > 0 || s.server.logged(text) > 0 {
			t.Errorf("%s is in the log or in %v", text, found)
		}
	}
}

// oauth2Proxy is the program from PATH, or else conda-forge's build.
func oauth2Proxy(t *testing.T) string {
	const version = "7.15.1"
	if path, err := exec.LookPath("oauth2-proxy"); err == nil {
		return path
	}
	dir, err := usercache.Dir("oauth2-proxy-"+version, func(dir string) error {
		out, err := exec.Command("micromamba", "create", "-y", "-p", filepath.Join(dir, "env"), "-c", "conda-forge", "oauth2-proxy="+version).CombinedOutput()
		if err != nil {
			return fmt.Errorf("this test needs oauth2-proxy in PATH, or micromamba to install it: %w\n%s", err, out)
		}
		return nil
	})
	testkit.NoError(t, err)
	return filepath.Join(dir, "env", "bin", "oauth2-proxy")
}
