package transport

import (
	"net/http"
	"strings"
)

// Routed serves the routes of mux behind the middleware, and forgives the slashes that come of typing a URL or joining it to a
// base: /mcp/ and //mcp are /mcp. It does not redirect, because many clients would drop the body or the key. The path is mended
// before the middleware, so limits and guards see the route that will answer.
func Routed(mux *http.ServeMux, around ...Middleware) http.Handler {
	next := Chain(Mux(mux), around...)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.EscapedPath(), "//") {
			r = withoutSlash(r, strings.TrimPrefix)
		}
		if hasSpareSlash(mux, r) {
			r = withoutSlash(r, strings.TrimSuffix)
		}
		next.ServeHTTP(w, r)
	})
}

func hasSpareSlash(mux *http.ServeMux, r *http.Request) bool {
	path := r.URL.EscapedPath()
	// The path of agents' sockets is exact (agents B.1); agents build it themselves.
	if path == "/" || path == "/ws/agent/" || !strings.HasSuffix(path, "/") {
		return false
	}
	// In a DELETE the slash may be all that is left of an empty variable, and must not delete what stands before it. MCP
	// clients end their sessions at the URL they were given.
	endsMCP := path == "/mcp/" || strings.HasPrefix(path, "/agents/") && strings.HasSuffix(path, "/mcp/")
	if r.Method == http.MethodDelete && !endsMCP {
		return false
	}
	_, pattern := mux.Handler(r)
	return pattern == ""
}

func withoutSlash(r *http.Request, trim func(s, slash string) string) *http.Request {
	r = r.Clone(r.Context())
	r.URL.Path, r.URL.RawPath = trim(r.URL.Path, "/"), trim(r.URL.RawPath, "/")
	return r
}
