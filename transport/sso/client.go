package sso

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"signalbox/appliance/kit/fault"
	"signalbox/transport/neterr"
)

const (
	requestTimeout = 15 * time.Second
	maxResponse    = 1 << 20
)

// withClient sets the libraries' HTTP client. It follows no redirects, which would carry credentials elsewhere.
func withClient(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Timeout: requestTimeout,
		Transport:     boundedTransport{&http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }})
}

type boundedTransport struct{ next http.RoundTripper }

func (t boundedTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	if err == nil {
		response.Body = http.MaxBytesReader(nil, response.Body, maxResponse)
	}
	return response, err
}

// failed describes a failed request. It drops the cause, in which the libraries quote the response.
func failed(request string, err error, check string) error {
	why := "unexpected response"
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok {
		why = knownCode(refusal.ErrorCode)
	} else if network, ok := errors.AsType[*url.Error](err); ok {
		why = neterr.Describe(network)
	}
	return fault.New(fault.Unavailable, "the %s request to the provider failed (%s). Try again, or ask an admin to check %s", request, why, check)
}

// knownCode repeats an error code only if it is a standard one.
func knownCode(code string) string {
	if slices.Contains([]string{"access_denied", "consent_required", "interaction_required", "invalid_client", "invalid_grant",
		"invalid_request", "invalid_scope", "login_required", "server_error", "temporarily_unavailable", "unauthorized_client",
		"unsupported_grant_type", "unsupported_response_type"}, code) {
		return code
	}
	return "unexpected response"
}
