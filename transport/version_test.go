package transport

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"github.com/rs/zerolog"
)

func TestOnlyAllowedAddressesLearnTheVersion(t *testing.T) {
	allowed := NewNetworks([]netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")})
	h := Front{Log: zerolog.Nop(), Version: "v1", APIFrom: allowed}.Wrap(http.NotFoundHandler())
	for from, want := range map[string]string{"192.0.2.7:1": "v1", "198.51.100.7:1": ""} {
		r, w := httptest.NewRequest("GET", "/api/v1/status", nil), httptest.NewRecorder()
		r.RemoteAddr = from
		if h.ServeHTTP(w, r); w.Header().Get(HeaderVersion) != want {
			t.Errorf("%s learns %q, want %q", from, w.Header().Get(HeaderVersion), want)
		}
	}
}
