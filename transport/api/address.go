package api

import "signalbox/transport/api/shape"

func (a *API) address(*call) (shape.Address, error) {
	out := shape.Address{IsPublic: a.opts.URLIsPublic}
	if a.opts.URL != nil {
		out.URL = a.opts.URL()
	}
	if a.opts.Authority != nil {
		out.Authority = a.opts.Authority()
	}
	return out, nil
}
