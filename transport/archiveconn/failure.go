package archiveconn

import (
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/google/uuid"

	"signalbox/transport"
)

// serveFailure needs no registration, which a daemon without its database cannot make.
func (v *Server) serveFailure(w http.ResponseWriter, r *http.Request) {
	token, _ := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")) // the registry refuses what is left
	defer clear(token)
	daemon, _ := uuid.Parse(r.URL.Query().Get("daemon"))
	if err := v.svc.Registry.NoteFailure(r.Context(), daemon, token); err != nil {
		transport.WriteError(w, r, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}
