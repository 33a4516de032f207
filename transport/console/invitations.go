package console

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/loopback"
	"signalbox/transport/api/shape"
)

func invitationRoutes() []route {
	return []route{
		show("/invitations", invitationsPage),
		dialog("/invitations/new", askingAgain(inviteForm)),
		dialog("/invitations/{id}/revoke", revokeInvitationForm),
		dialog("/people/{id}/reset", askingAgain(aboutStored("/people", resetLinkForm))),
	}
}

type invitationRow struct {
	shape.Invitation
	Place string
}

func invitationsPage(v *visit) (*page, error) {
	var data struct {
		Open    []invitationRow
		MayEdit bool
	}
	if err := v.get("/invitations", &data.Open); err != nil {
		return nil, err
	}
	for i, one := range data.Open {
		data.Open[i].Place = v.placeOfRole(one.ProjectSlug)
	}
	p := &page{View: "invitations", Data: &data, Title: "Invitations", CLI: cli("invitations", "list"), Live: true,
		Lead: count(len(data.Open), "invitation is", "invitations are") + " waiting to be accepted."}
	if v.may(http.MethodGet, "/people") {
		p.Crumbs = []link{{Label: "Users", URL: v.url("people")}}
	}
	if data.MayEdit = v.may(http.MethodPost, "/invitations"); data.MayEdit {
		p.Actions = []action{{Label: "Invite someone", URL: v.url("invitations", "new"), Icon: "plus", Tone: "primary"}}
	}
	return p, nil
}

func inviteForm(v *visit) (*form, error) {
	const allProjects, roomsOnly = "all", "none"
	where := field{Name: "project_id", Label: "Project", Kind: "select", Required: true}
	for _, p := range v.projects {
		if access.MayGiveMembership(v.who, access.Viewer, new(uuid.MustParse(p.ID))) == nil {
			where.Options = append(where.Options, option{Value: p.ID, Label: p.Name})
		}
		if p.Slug == cmp.Or(v.value("project"), v.project.Slug) {
			where.Value = p.ID
		}
	}
	role := memberRoleField("viewer")
	if v.may(http.MethodPost, "/people") {
		where.Options = append(where.Options, option{Value: allProjects, Label: "All projects"})
		role.Options = append(role.Options, option{roomsOnly, "Rooms only", "No access to projects."})
	}
	return &form{Title: "Invite someone", Verb: "Create invitation link", Cancel: v.url("invitations"),
		CLI:    v.cli("invitations", "create", "ben@example.com", "--role", "viewer"),
		Fields: []field{{Name: "email", Label: "Email", Required: true}, where, role},
		Do: func() (*page, error) {
			body := shape.NewInvitation{Email: v.value("email")}
			if v.value("role") != roomsOnly {
				if body.Role = v.value("role"); v.value("project_id") != allProjects {
					body.ProjectID = shape.UUID(v.value("project_id"))
				}
			}
			var made shape.Invitation
			err := v.call(http.MethodPost, "/invitations", body, &made)
			ready := v.handOutLink("Invitation ready", made.Email, made.URL, "7 days", v.url("invitations"))
			ready.Lead = made.GuestNote()
			return ready, err
		}}, v.need(http.MethodPost, "/invitations")
}

func revokeInvitationForm(v *visit) (*form, error) {
	var open []shape.Invitation
	if err := v.get("/invitations", &open); err != nil {
		return nil, err
	}
	for _, one := range open {
		if target := path("invitations", one.ID); one.ID == v.PathValue("id") {
			return &form{Title: "Revoke invitation", Text: []string{"The link for " + one.Email + " stops working."},
				Verb: "Revoke invitation", Danger: true, Cancel: v.url("invitations"), CLI: cli("invitations", "revoke", one.ID),
				Do: v.sending(http.MethodDelete, target, done(v.url("invitations"), "Invitation revoked."))}, v.need(http.MethodDelete, target)
		}
	}
	return nil, fault.New(fault.NotFound, "this invitation was accepted or revoked, or has expired")
}

func resetLinkForm(v *visit, p shape.Person) (*form, error) {
	target, back := path("people", p.ID, "password-link"), v.url("people", p.ID)
	if err := v.need(http.MethodPost, target); err != nil {
		return nil, err
	}
	f := &form{Title: "Reset password for " + p.Name, Verb: "Create reset link", Cancel: back, CLI: cli("users", "reset", p.Email),
		Text: []string{"You get a link to pass on. The password stays the same until it is used."},
		Fields: []field{{Name: "reset_two_factor", Kind: "checkbox", Label: "Also turn off two-factor authentication",
			Help: "For someone who lost both their phone and their recovery codes."}}}
	revoke, err := v.offerKeys(f, p.ID)
	f.Do = func() (*page, error) {
		var made shape.OneTimeLink
		if err := v.call(http.MethodPost, target, shape.NewPasswordLink{ResetTwoFactor: v.value("reset_two_factor") != ""}, &made); err != nil {
			return nil, err
		}
		ready := v.handOutLink("Reset link ready", p.Email, made.URL, "24 hours", back)
		h := ready.Data.(handout)
		var err error
		ready.Lead, h.Setups, err = revoke()
		ready.Data = h
		return ready, err
	}
	return f, err
}

// handOutLink shows a one-time link to its maker. Without server.public_url, the address in their own browser is a better
// guess than the listener's.
func (v *visit) handOutLink(title, email, address, age, back string) *page {
	if origin := v.Header.Get("Origin"); v.c.Origin == "" && strings.HasPrefix(origin, "http") {
		_, code, _ := strings.Cut(address, "#")
		address = origin + v.url("in") + "#" + code
	}
	h := handout{Text: "Send this link to " + email + ". It works once, for " + age + ". You won't see it again.", Secret: address, Done: back}
	if u, err := url.Parse(address); err == nil {
		if loopback.Is(u.Hostname()) {
			h.Warning = "This address only works on the server or through a tunnel. Set server.public_url to get links that work elsewhere."
		}
	}
	return &page{View: "handout", Title: title, Data: h}
}
