package gateway

import (
	"bytes"
	"io"
	"net/http"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/room"
	"signalbox/transport/roomhttp"
)

// confirmed guards a route that issues a credential. A session that began in the console must give the password again, or the
// cookie of an unattended browser would get here what the console refuses it. Clients that sign in at the gateway need not.
func (s *Server) confirmed(q question) question {
	return func(r *http.Request, p room.Person) (any, error) {
		v, err := s.svc.Accounts.AuthenticatePerson(r.Context(), s.cookies(r)...)
		switch {
		case err != nil:
			return nil, err
		case v.Person.No != p.No: // the first of several cookies has ended meanwhile
			return nil, fault.New(fault.Unauthenticated, "not signed in")
		case v.Session.Gateway:
			return q(r, p)
		}
		var in struct {
			Password string `json:"current_password"`
		}
		var body bytes.Buffer
		r.Body = io.NopCloser(io.TeeReader(r.Body, &body))
		if err := roomhttp.Decode(r, &in); err != nil {
			return nil, hidePassword(err)
		}
		r.Body = io.NopCloser(&body)
		err = s.svc.Accounts.Confirmed(r.Context(), v, secret.NewText(in.Password), func() error { return nil })
		if fault.Is(err, fault.Invalid) {
			return nil, fault.New(fault.Forbidden, "%s", fault.Message(err))
		}
		if err != nil {
			return nil, err
		}
		return q(r, p)
	}
}
