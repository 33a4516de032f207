package transport

import (
	"cmp"
	"net/http"
	"strings"
)

// Below serves next both below the prefix and without it, so a proxy may keep the prefix or strip it. Handlers never see it, and
// their redirects get it. The prefix needs no escaping and begins no route.
func Below(prefix string, next http.Handler) http.Handler {
	if prefix == "" {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r, info := withInfo(r)
		info.prefix = prefix
		if isBelow(prefix, r.URL.EscapedPath()) {
			r = r.Clone(r.Context())
			r.URL.Path, r.URL.RawPath = cmp.Or(r.URL.Path[len(prefix):], "/"), strings.TrimPrefix(r.URL.RawPath, prefix)
		}
		next.ServeHTTP(w, r)
	})
}

func isBelow(prefix, target string) bool {
	rest, ok := strings.CutPrefix(target, prefix)
	return ok && (rest == "" || rest[0] == '/' || rest[0] == '?')
}

// keepBelow mends a redirect that would lead out of the prefix, as those of http.ServeMux do.
func keepBelow(prefix string, h http.Header) {
	if to := h.Get("Location"); strings.HasPrefix(to, "/") && !isBelow(prefix, to) {
		h.Set("Location", prefix+to)
	}
}
