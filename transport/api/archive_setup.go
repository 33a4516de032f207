package api

import (
	"net/http"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/registry"
	"signalbox/transport/api/shape"
)

// showDaemonToken hands out what a new daemon needs. The audit row comes first: without it the token is not shown.
func (a *API) showDaemonToken(w http.ResponseWriter, c *call) error {
	s, err := a.archive()
	if err != nil {
		return err
	}
	e, err := c.auditEntry("daemon.token.shown", "daemon", "all", nil)
	if err != nil {
		return err
	}
	if err := a.Audit.Append(c.Context(), e); err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.DaemonToken{Token: s.Token.Reveal()})
}

// listDaemonRefusals tells of daemons that never got in, and so have no page to carry their notes.
func (a *API) listDaemonRefusals(w http.ResponseWriter, c *call) error {
	s, err := a.archive()
	if err != nil {
		return err
	}
	known, err := s.Daemons.Daemons(c.Context())
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, shape.DaemonRefusals{Notes: texts(a.Refused.Daemons.ExplainStrangers("A new daemon", func(id uuid.UUID) bool {
		return slices.ContainsFunc(known, func(d registry.Daemon) bool { return d.ID == id })
	}))})
}
