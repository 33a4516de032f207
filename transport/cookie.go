package transport

import (
	"net/http"
	"strings"
)

// OverTLS reports whether the browser asked over TLS, so that its cookies can be Secure. A proxy is taken to end TLS unless it
// says otherwise.
func OverTLS(r *http.Request, behindProxy bool) bool {
	return r.TLS != nil || behindProxy && !strings.EqualFold(r.Header.Get("X-Forwarded-Proto"), "http")
}

// Cookies returns the values of those of the named cookies that the request has, in the order of the names.
func Cookies(r *http.Request, names ...string) (values []string) {
	for _, name := range names {
		if c, err := r.Cookie(name); err == nil {
			values = append(values, c.Value)
		}
	}
	return values
}
