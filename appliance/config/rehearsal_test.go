package config

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestARehearsalTakesAddressesOnlyFromFlags(t *testing.T) {
	production := []string{"SIGNALBOX_SERVER_LISTEN=0.0.0.0:443", "SIGNALBOX_SERVER_ACME_HOSTS=box.example.com", "SIGNALBOX_BACKUP_DIR=/backup",
		"SIGNALBOX_SERVER_TLS=internal", "SIGNALBOX_SERVER_TLS_TRUST_DIR=/etc/trust", "SIGNALBOX_SERVER_API_IP_ALLOWLIST=10.0.0.0/8",
		"SIGNALBOX_OIDC_ISSUER=https://id.example.com", "SIGNALBOX_SIGN_IN_PASSWORDS=false",
		"SIGNALBOX_OFFSITE_SECRET_ACCESS_KEY_FILE=" + t.TempDir() + "/not-cloned"}
	for want, flags := range map[string]map[string]string{
		"backup.every server.listen sign_in.passwords":                                    {"backup.dir": "/backup"},
		"backup.every server.api_ip_allowlist server.listen server.tls sign_in.passwords": {"server.listen": "0.0.0.0:7800", "server.tls": "internal"},
		"refused": {"server.listen": "0.0.0.0:7800"}, // without TLS
	} {
		got := "refused"
		c, _, _, err := Load(LoadOptions{Rehearsal: true, Env: production, Flags: flags})
		if err == nil {
			got = strings.Join(slices.Sorted(maps.Keys(Export(c))), " ")
		}
		if got != want {
			t.Errorf("%v: got %s (%v), want %s", flags, got, err, want)
		}
	}
}
