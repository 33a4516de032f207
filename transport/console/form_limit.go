package console

import (
	"net/http"
	"net/url"
	"strings"
	"sync"

	"signalbox/appliance/kit/fault"
)

const (
	// MaxForm is the body limit of forms behind the sign-in, and the most that net/http parses. The API bounds each field.
	MaxForm = 10 << 20
	// maxAnonymousForm is what is read of such a form before its sender is known.
	maxAnonymousForm = 8 << 10
)

var signedInForms = sync.OnceValue(func() *http.ServeMux {
	mux := http.NewServeMux()
	for _, rt := range routes() {
		if rt.post != nil && !rt.open {
			mux.Handle("POST "+Prefix+rt.path, http.NotFoundHandler())
		}
	}
	return mux
})

// TakesLargeForm reports whether MaxForm applies to the request.
func TakesLargeForm(r *http.Request) bool {
	if !strings.HasPrefix(r.URL.Path, Prefix) || !strings.HasPrefix(r.Header.Get("Content-Type"), "application/x-www-form-urlencoded") {
		return false
	}
	_, pattern := signedInForms().Handler(r)
	return pattern != ""
}

// dropAnonymousForm leaves a large form unread if it has no session, so that strangers cannot fill the server's memory.
func (v *visit) dropAnonymousForm(rt route) {
	if rt.open || v.ContentLength <= maxAnonymousForm {
		return
	}
	if _, _, err := v.c.identify(v.Context(), v.Request); fault.Is(err, fault.Unauthenticated) {
		v.PostForm = url.Values{}
	}
}
