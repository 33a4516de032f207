package archivejoin

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/invite"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/secret"
	"signalbox/transport"
)

// maxMessage bounds requests and responses.
const maxMessage = 16 << 10

// Request redeems the code of a link.
type Request struct {
	Code     string    `json:"code"`
	ClientID uuid.UUID `json:"client_id"`
	Name     string    `json:"name"`
	// Voucher and Token stand in for the code on a machine that has joined.
	Voucher invite.Voucher `json:"voucher,omitzero"`
	Token   string         `json:"token,omitempty"`
	// Others has the TokenDigest of each other daemon of the machine, by client ID. A code admits those that have another token.
	Others map[uuid.UUID]string `json:"others,omitempty"`
}

// TokenDigest tells tokens apart, without showing one server that of another.
func TokenDigest(token string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(token))) }

// Response hands over the token of daemons.
type Response struct {
	Token string `json:"token"`
}

// Handler is the server's end.
type Handler struct {
	Invitations *invite.Service
	Token       secret.Text
	CA          []byte // the built-in CA in PEM form; may be nil
	BehindProxy bool
	Trouble     func(error) // gets the errors whose cause the peer is not shown
}

// Routes registers the endpoint.
func (h *Handler) Routes(mux transport.Router) {
	mux.HandleFunc("GET "+Path, h.describe)
	mux.HandleFunc("POST "+Path, func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		err := h.redeem(r)
		if err == nil {
			transport.WriteJSON(w, r, http.StatusOK, Response{Token: h.Token.Reveal()})
			return
		}
		if transport.ClassOf(err).Status >= http.StatusInternalServerError {
			h.Trouble(err)
		}
		transport.WriteError(w, r, err)
	})
}

// describe serves the CA to a machine, and advice to a user who opens the link in a browser.
func (h *Handler) describe(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = w.Write(append([]byte("Use this link in a terminal of the machine that is to join: signalbox daemon join LINK\n\n"), h.CA...))
}

func (h *Handler) redeem(r *http.Request) error {
	peer := transport.ClientAddr(r.Context())
	if !transport.OverTLS(r, h.BehindProxy) && !peer.IsLoopback() {
		return fault.New(fault.Incompatible, "the token is handed to another machine only over TLS")
	}
	var in Request
	if body, err := input.Read(r.Body, maxMessage); err != nil || json.Unmarshal([]byte(body), &in) != nil || in.ClientID == uuid.Nil {
		return fault.New(fault.Invalid, "the body must be a JSON object with code, name and a UUID as client_id")
	}
	m := invite.Machine{ID: in.ClientID, Name: in.Name, SourceIP: peer.String(), UserAgent: r.UserAgent()}
	if subtle.ConstantTimeCompare([]byte(in.Token), []byte(h.Token.Reveal())) == 1 {
		m.Voucher = in.Voucher
	}
	for id, digest := range in.Others {
		if in.Voucher == (invite.Voucher{}) && digest != TokenDigest(h.Token.Reveal()) {
			m.Others = append(m.Others, id)
		}
	}
	return h.Invitations.Redeem(r.Context(), secret.NewText(in.Code), m)
}
