package api

import "slices"

// credentialRoutes give the caller a secret that grants access, or let the caller choose one.
var credentialRoutes = []string{
	"POST /api-keys",
	"POST /console-links",
	"POST /daemon-invitations",
	"POST /daemon-token",
	"POST /invitations",
	"POST /people",
	"PUT /people/{id}/password",
	"POST /people/{id}/password-link",
	"PUT /people/{id}/sso",
	"POST /projects/{slug}/agents",
	"POST /projects/{slug}/agents/{id}/hmac-secret",
	"POST /registration-keys",
	"POST /room-agents",
	"POST /room-agents/{id}/rotate",
}

// IssuesCredential reports whether a route yields a credential that would outlive the caller's session.
func (c *Client) IssuesCredential(method, path string) bool {
	rt, ok := c.route(method, path)
	return ok && slices.Contains(credentialRoutes, rt.method+" "+rt.path)
}
