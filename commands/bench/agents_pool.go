package bench

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/secret"
	"signalbox/transport/api/shape"
	"signalbox/transport/sim/agentclient"
)

// AgentPool holds the task-queue agents of a run.
type AgentPool struct {
	Target  Target // needs an API only to create agents and to issue commands
	Project string
	Configs []agentclient.Config

	ids    []string // in the order of Configs
	minted []string // to be revoked
}

func (p *AgentPool) path(rest string) string {
	return "/projects/" + url.PathEscape(p.Project) + "/" + rest
}

// Create adds n new agents, which Close revokes.
func (p *AgentPool) Create(ctx context.Context, n int) error {
	run := uuid.NewString()[:8]
	for i := range n {
		name := fmt.Sprintf("bench-%s-%d", run, i+1)
		var m shape.MintedAgent
		if err := p.Target.API.post(ctx, p.path("agents"), shape.NewAgent{Name: name}, &m); err != nil {
			return fmt.Errorf("create agent %s: %w", name, err)
		}
		p.minted = append(p.minted, m.Agent.ID)
		if err := p.Add(m.Agent.ID, p.Target.URL, m.Token, m.HMACSecret); err != nil {
			return err
		}
	}
	return nil
}

// Add adds an existing agent.
func (p *AgentPool) Add(id, serverURL, token, hmacSecret string) error {
	key, err := agentclient.DecodeSecret(hmacSecret)
	if err != nil {
		return err
	}
	engines := []string{"celery"}
	p.ids = append(p.ids, id)
	p.Configs = append(p.Configs, agentclient.Config{
		URL: serverURL, Token: secret.NewText(token), ProjectSecret: key,
		TLS: p.Target.TLS, Client: &http.Client{Transport: &http.Transport{TLSClientConfig: p.Target.TLS}},
		Engines: engines, RetryContracts: engines,
		Capabilities: map[string][]string{"celery": {"cancel_task", "retry_task", "retry_by_reference_v1"}},
	})
	return nil
}

// Close revokes the agents that were minted.
func (p *AgentPool) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var errs []error
	for _, id := range p.minted {
		if err := p.Target.API(ctx, http.MethodDelete, p.path("agents/"+id), nil, nil, nil); err != nil {
			errs = append(errs, fmt.Errorf("revoke %s: %w", id, err))
		}
	}
	return errors.Join(errs...)
}
