package agent

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/store"
)

// Minted is a new agent with its credentials, which exist only here: the database keeps a hash of the token and nothing
// of the secret.
type Minted struct {
	Agent      Agent
	Token      secret.Text // bearer token
	HMACSecret secret.Text // the project's signing secret as agents are configured with it; the same for all of them
}

// MintAgent creates an agent of an active project (agents A.4). NotFound for the project, Invalid for the name,
// Conflict with details.name when a live agent has it.
func (d *Directory) MintAgent(ctx context.Context, who access.Principal, slug, name string) (Minted, error) {
	if err := access.CheckLabel("name", name); err != nil {
		return Minted{}, err
	}
	id := uuid.New()
	m := Minted{Token: secret.NewToken()}
	hash := secret.TokenHash(d.secrets.Current.Reveal(), m.Token.Reveal())
	err := d.st.Update(ctx, "mint agent", func(tx *store.Tx) error {
		p, err := access.ProjectBySlug(tx, slug, false)
		if err != nil {
			return err
		}
		if taken, err := agentNameTaken(tx, p.No, name); err != nil {
			return err
		} else if taken {
			return fault.New(fault.Conflict, "a live agent of this project has it").At("name").With("name", name)
		}
		m.Agent = mintedAgent(p, id, name)
		m.Agent.CreatedAt = tx.Now()
		if m.Agent.No, err = InsertAgent(tx, m.Agent, hash); err != nil {
			return err
		}
		return access.Record(tx, d.log, who, "agent.token.minted", p.No, "agent", id.String(), map[string]any{"name": name})
	})
	if err != nil {
		return Minted{}, err
	}
	m.HMACSecret = secret.HMACSecretText(secret.ProjectSecret(d.secrets.Current.Reveal(), m.Agent.ProjectID))
	return m, nil
}

// mintedAgent is an agent nobody has heard of yet (agents A.1).
func mintedAgent(p access.Project, id uuid.UUID, name string) Agent {
	return Agent{
		ID: id, ProjectNo: p.No, ProjectID: p.ID, Name: name, ProtocolVersion: "0", FrameworkAdapter: "unknown",
		EngineAdapters: []string{}, SchedulerAdapters: []string{}, Capabilities: map[string][]string{},
		State: Unknown, Host: []byte("{}"),
	}
}

// AgentSecret shows the signing secret that a live agent must be configured with now: the way on after the master secret was
// rotated, when tokens go on and signing secrets do not (agents A.3). It leaves an audit row. NotFound for the
// project, and for an agent that does not exist or is revoked.
func (d *Directory) AgentSecret(ctx context.Context, who access.Principal, slug string, id uuid.UUID) (secret.Text, error) {
	var text secret.Text
	err := d.st.Update(ctx, "show agent secret", func(tx *store.Tx) error {
		p, err := access.ProjectBySlug(tx, slug, false)
		if err != nil {
			return err
		}
		a, err := AgentByID(tx, p.No, id)
		if err != nil {
			return fault.Named(err, "agent")
		}
		if a.RevokedAt != nil {
			return fault.New(fault.NotFound, "is revoked").At("agent")
		}
		text = secret.HMACSecretText(secret.ProjectSecret(d.secrets.Current.Reveal(), p.ID))
		return access.Record(tx, d.log, who, "agent.secret.shown", p.No, "agent", id.String(), map[string]any{"name": a.Name})
	})
	return text, err
}

// RevokeAgent ends an agent for good: its token is unknown from now on, its sessions are woken to end, its name is
// free. Revoking it again changes nothing. NotFound for the project or the agent.
func (d *Directory) RevokeAgent(ctx context.Context, who access.Principal, slug string, id uuid.UUID) error {
	return d.st.Update(ctx, "revoke agent", func(tx *store.Tx) error {
		p, err := access.ProjectBySlug(tx, slug, false)
		if err != nil {
			return err
		}
		a, err := AgentByID(tx, p.No, id)
		if err != nil {
			return fault.Named(err, "agent")
		}
		return d.revoke(tx, who, a, "agent.token.revoked", map[string]any{"name": a.Name})
	})
}

func (d *Directory) revoke(tx *store.Tx, who access.Principal, a Agent, action string, meta map[string]any) error {
	live, err := RevokeAgent(tx, a.No)
	if err != nil || !live {
		return err
	}
	d.wakeAfter(tx, a.No)
	return access.Record(tx, d.log, who, action, a.ProjectNo, "agent", a.ID.String(), meta)
}

// ListAgents returns the agents of the project by name, the live ones or all.
func (d *Directory) ListAgents(ctx context.Context, projectNo int64, includeRevoked bool) ([]Agent, error) {
	return store.Get(ctx, d.st, func(tx store.Reader) ([]Agent, error) { return ListAgents(tx, projectNo, includeRevoked) })
}

// GetAgent finds an agent of the project, also when it is revoked.
func (d *Directory) GetAgent(ctx context.Context, projectNo int64, id uuid.UUID) (Agent, error) {
	a, err := store.Get(ctx, d.st, func(tx store.Reader) (Agent, error) { return AgentByID(tx, projectNo, id) })
	return a, fault.Named(err, "agent")
}

// CountAgents counts the live agents of all projects.
func (d *Directory) CountAgents(ctx context.Context) (AgentCounts, error) {
	return store.Get(ctx, d.st, countAgents)
}

// AgentWorkers returns a page of the worker slots of one agent, or of all live agents of the project for uuid.Nil: those online
// first, then the latest connected (agents B.5).
func (d *Directory) AgentWorkers(ctx context.Context, projectNo int64, id uuid.UUID, after SlotKey, limit int) ([]AgentWorker, error) {
	read := func(tx store.Reader, agentNo int64) ([]AgentWorker, error) {
		return agentSlots(tx, projectNo, agentNo, after, limit)
	}
	if id == uuid.Nil {
		return store.Get(ctx, d.st, func(tx store.Reader) ([]AgentWorker, error) { return read(tx, 0) })
	}
	return ofAgent(ctx, d, projectNo, id, read)
}

// AgentHealth returns up to limit status samples of an agent, newest first.
func (d *Directory) AgentHealth(ctx context.Context, projectNo int64, id uuid.UUID, limit int) ([]AgentSample, error) {
	// The newest may wait in memory. If they cannot be stored, the others are still worth showing.
	_ = d.st.Update(ctx, "flush", func(*store.Tx) error { return nil })
	return ofAgent(ctx, d, projectNo, id, func(tx store.Reader, agentNo int64) ([]AgentSample, error) {
		return agentSamples(tx, agentNo, limit)
	})
}

// ofAgent reads what belongs to one agent of the project; NotFound when there is no such agent.
func ofAgent[T any](ctx context.Context, d *Directory, projectNo int64, id uuid.UUID, read func(store.Reader, int64) ([]T, error)) (out []T, err error) {
	err = d.st.View(ctx, func(tx store.Reader) error {
		a, err := AgentByID(tx, projectNo, id)
		if err != nil {
			return fault.Named(err, "agent")
		}
		out, err = read(tx, a.No)
		return err
	})
	return out, err
}

// AgentLosses returns what the agent says it lost, the most recently changed first. Every run of a process reports figures, so
// those that are all zero come last.
func (d *Directory) AgentLosses(ctx context.Context, projectNo int64, id uuid.UUID, limit int) ([]AgentLoss, error) {
	return ofAgent(ctx, d, projectNo, id, func(tx store.Reader, agentNo int64) ([]AgentLoss, error) {
		return agentLosses(tx, agentNo, limit)
	})
}
