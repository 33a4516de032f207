package api

import (
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/registry"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// showDaemonToken hands out what a new daemon needs. The audit row comes first: without it the token is not shown.
func (a *API) showDaemonToken(c *call) (out shape.DaemonToken, err error) {
	if err := a.appendAudit(c.Context(), c, "daemon.token.shown", "daemon", "all", nil); err != nil {
		return out, err
	}
	return shape.DaemonToken{Token: a.Archive.Token.Reveal()}, nil
}

// listDaemonRefusals tells of daemons that never got in, and so have no page to carry their notes.
func (a *API) listDaemonRefusals(c *call) (out shape.DaemonRefusals, err error) {
	known, err := a.Archive.Daemons.Daemons(c.Context())
	if err != nil {
		return out, err
	}
	return shape.DaemonRefusals{Notes: texts(a.Refused.Daemons.ExplainStrangers("A new daemon", func(id uuid.UUID) bool {
		return slices.ContainsFunc(known, func(d registry.Daemon) bool { return d.ID == id })
	}))}, nil
}

func (a *API) inviteDaemon(c *call, in shape.NewDaemonInvitation) (out shape.DaemonInvitation, err error) {
	link, err := a.Archive.JoinLink(in.Address)
	if err != nil {
		return out, err
	}
	ctx := a.audited(c, "daemon.invitation.created", "daemon_invitation", map[string]any{"name": in.Name, "address": link.Server})
	inv, err := a.Archive.Invitations.Create(ctx, in.Name, c.who.ID)
	if err != nil {
		return out, err
	}
	link.Name, link.Code = in.Name, inv.Code
	return shape.DaemonInvitation{ID: inv.ID.String(), Name: optional.Of(in.Name), Link: link.Reveal(), LocalOnly: link.LocalOnly(),
		ExpiresAt: shape.Time(inv.ExpiresAt)}, nil
}
