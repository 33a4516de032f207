package api

import (
	"net/http"

	"signalbox/transport/api/shape"
)

func (a *API) address(w http.ResponseWriter, c *call) error {
	out := shape.Address{IsPublic: a.opts.URLIsPublic}
	if a.opts.URL != nil {
		out.URL = a.opts.URL()
	}
	if a.opts.Authority != nil {
		out.Authority = a.opts.Authority()
	}
	return reply(w, c, http.StatusOK, out)
}
