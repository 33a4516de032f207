package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestTLSSettings(t *testing.T) {
	for env, want := range map[string]string{
		"TLS=internal LISTEN=:7700":                         "",
		"ACME_HOSTS=Box.example LISTEN=:443":                "",
		"TLS=internal ACME_HOSTS=a.example TLS_NAMES=*.lan": "",
		"TLS=true LISTEN=:7700":                             `server.tls: must be internal or empty, got "true"`,
		"TLS=internal TLS_CERT_FILE=c TLS_KEY_FILE=k":       "server.tls: must be empty while",
		"TLS=internal TLS_NAMES=nas:7700":                   "without scheme, port and path",
		"TLS=internal TLS_NAMES=0.0.0.0":                    "an address to listen on",
		"ACME_HOSTS=nas":                                    "not a public host name",
		"ACME_HOSTS=192.0.2.1":                              "not a public host name",
		"ACME_HOSTS=*.example.com":                          "not a public host name",
		"ACME_HOSTS=a.example,A.example":                    "listed twice",
		"ACME_HOSTS=a.example TLS_NAMES=a.example":          "a name has one certificate",
		"ACME_HOSTS=a.example ACME_EMAIL=ops":               "server.acme_email: must be one address",
		"ACME_DIRECTORY=http://ca.example":                  "server.acme_directory: must be an https URL",
		"TLS_TRUST_DIR=/trust":                              "server.tls_trust_dir: has no effect",
		"ACME_HOSTS=a.example BEHIND_PROXY=true":            "orders fail behind a proxy",
	} {
		_, _, warnings, err := Load(LoadOptions{Env: strings.Fields(strings.ReplaceAll(" "+env, " ", " SIGNALBOX_SERVER_"))})
		got := fmt.Sprint(err, warnings)
		if !strings.Contains(got, want) || want == "" && got != "<nil> []" || strings.Contains(got, "\n") {
			t.Errorf("%s: %s", env, got)
		}
	}
}

func TestOwnNamesAndURL(t *testing.T) {
	const loopback = "localhost 127.0.0.1 ::1"
	for _, c := range []struct {
		server               Server
		hostname, names, url string
	}{
		{Server{Listen: "[::]:1"}, "NAS", "nas " + loopback, "https://nas:1"},
		{Server{Listen: ":1"}, "not a name", loopback, "https://localhost:1"},
		{Server{Listen: "192.0.2.1:1", PublicURL: "https://box.lan/x"}, "nas", "nas box.lan 192.0.2.1 " + loopback, "https://192.0.2.1:1"},
		{Server{Listen: "0.0.0.0:1", TLSNames: Hosts{"*.lan", "2001:db8::7"}}, "nas", "*.lan 2001:db8::7 " + loopback, "https://[2001:db8::7]:1"},
		{Server{Listen: ":1", PublicURL: "https://a.example", ACMEHosts: Hosts{"a.example"}}, "a.example", loopback, "https://localhost:1"},
	} {
		s := c.server
		if names, url := strings.Join(s.OwnNames(c.hostname), " "), s.OwnURL(c.hostname, s.Listen); names != c.names || url != c.url {
			t.Errorf("%s: %s at %s", s.Listen, names, url)
		}
	}
}
