package agent

import (
	"context"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/store"
)

// Identity is who an agent's token proves.
type Identity struct {
	Project access.Project
	Agent   Agent
}

// Authenticate finds the live agent that an Authorization header proves, under the current secret and then the previous
// ones. It costs one indexed read per secret tried. Unauthenticated when there is none; ProjectInactive, with the
// identity, when its project is archived. The identity of a revoked agent comes with its error too, for the log.
func (d *Directory) Authenticate(ctx context.Context, authorizationHeader string) (Identity, error) {
	token, ok := access.ParseBearer(authorizationHeader)
	if !ok {
		return Identity{}, invalidToken()
	}
	var id Identity
	found := false
	err := d.st.View(ctx, func(tx store.Reader) error {
		return d.secrets.Each(func(master secret.Bytes) (bool, error) {
			a, p, err := agentByTokenHash(tx, secret.TokenHash(master.Reveal(), token))
			if fault.Is(err, fault.NotFound) {
				return false, nil
			}
			id, found = Identity{Project: p, Agent: a}, err == nil
			return found, err
		})
	})
	switch {
	case err != nil:
		return Identity{}, err
	case !found:
		return Identity{}, invalidToken()
	case id.Agent.RevokedAt != nil:
		return id, invalidToken()
	case !id.Project.IsActive:
		return id, projectInactive(AgentAccess{ID: id.Agent.ID, ProjectID: id.Project.ID})
	}
	return id, nil
}

// CheckAlive reads whether an authenticated agent may still take part: Unauthenticated when it was revoked,
// ProjectInactive when its project was archived.
func (d *Directory) CheckAlive(ctx context.Context, agentNo int64) error {
	return d.st.View(ctx, func(tx store.Reader) error { return checkAccess(tx, agentNo) })
}

func checkAccess(tx store.Reader, agentNo int64) error {
	a, err := agentAccess(tx, agentNo)
	switch {
	case fault.Is(err, fault.NotFound):
		return invalidToken()
	case err != nil:
		return err
	case a.Revoked:
		return invalidToken()
	case !a.ProjectActive:
		return projectInactive(a)
	}
	return nil
}

func invalidToken() error { return fault.New(fault.Unauthenticated, "invalid agent token") }

func projectInactive(a AgentAccess) error {
	return fault.New(fault.ProjectInactive, "project is not active").
		With("project_id", a.ProjectID.String()).With("agent_id", a.ID.String())
}
