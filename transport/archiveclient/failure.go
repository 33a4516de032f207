package archiveclient

import (
	"context"
	"encoding/base64"
	"net/http"
	"net/url"
	"strings"

	"signalbox/appliance/archive"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
)

// ReportFailure tells control that the daemon cannot go on. It uses the token of the last dial, since the file may be what is damaged.
// Without an earlier dial it does nothing.
func (d *Dialer) ReportFailure(ctx context.Context) error {
	token := d.lastToken.Load()
	if token == nil || d.o.ClientID == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, archive.RegistrationDeadline)
	defer cancel()
	address := "http" + strings.TrimSuffix(strings.TrimPrefix(d.o.URL, "ws"), "/") + "/failure?" + url.Values{"daemon": {d.o.ClientID}}.Encode()
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, nil)
	if err != nil {
		return err
	}
	request.Header = bearer(*token)
	// A transport follows no redirect, so the token goes to control alone.
	response, err := (&http.Transport{TLSClientConfig: d.tls.Clone(), Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return err
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusNoContent {
		return fault.New(fault.Unavailable, "the server responded with %s", response.Status)
	}
	return nil
}

func bearer(token secret.Text) http.Header {
	return http.Header{"Authorization": {"Bearer " + base64.RawURLEncoding.EncodeToString([]byte(token.Reveal()))}}
}
