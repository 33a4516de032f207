package agent

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// AgentAccess is whether an agent may take part.
type AgentAccess struct {
	ID            uuid.UUID
	ProjectID     uuid.UUID
	Revoked       bool
	ProjectActive bool
}

// AgentCounts counts live agents of all projects.
type AgentCounts struct{ Online, Total int }

// AgentLoss is what an agent says it lost of one buffer and run (agents D.3).
type AgentLoss struct {
	BufferID, RuntimeID string
	FirstAt, UpdatedAt  time.Time
	Payload             []byte // JSON object of the figures
}

// AgentSample is one stored agent_status frame (agents D.3).
type AgentSample struct {
	CapturedAt time.Time // the agent's time
	ReceivedAt time.Time
	Payload    []byte // JSON object as it arrived
}

// SecretSet are the master secrets: Current makes and proves, Previous only prove, newest first.
type SecretSet struct {
	Current  secret.Bytes
	Previous []secret.Bytes
}

// AuditKeys derives the keys of the audit chain.
func (s SecretSet) AuditKeys() audit.Keys { return audit.NewKeys(s.Current, s.Previous...) }

// each calls fn for every secret, the current one first, until fn returns true or an error.
func (s SecretSet) each(fn func(secret.Bytes) (bool, error)) error {
	if done, err := fn(s.Current); done || err != nil {
		return err
	}
	for _, p := range s.Previous {
		if done, err := fn(p); done || err != nil {
			return err
		}
	}
	return nil
}

// DirectoryOptions are the Directory's settings. Zero values take the defaults of agents K.
type DirectoryOptions struct {
	OfflineTimeout time.Duration // silence after which an agent is offline; 0 is 30 s
	StalePruneDays int           // days offline after which an agent is revoked; 0 never prunes
	// Trouble is told of a failure that its caller is not: today only a last use of an API key that was not recorded.
	// nil tells nobody. It must not block.
	Trouble func(op string, err error)
	// ProjectChanged is called inside the transaction that renames, archives or activates a project; nil: nobody.
	ProjectChanged func(tx *store.Tx, p Project) error
}

// Directory keeps projects, agents, their liveness and API keys, and says who a credential proves. Its methods are safe
// for concurrent use; those that write return only when the write is durable, and have written their audit row with it.
type Directory struct {
	st      store.Lane
	secrets SecretSet
	log     *audit.Log
	hub     *wake.Hub
	opts    DirectoryOptions
}

// NewDirectory returns a Directory on the store.
func NewDirectory(st store.Lane, secrets SecretSet, log *audit.Log, hub *wake.Hub,
	opts DirectoryOptions) *Directory {
	if opts.OfflineTimeout <= 0 {
		opts.OfflineTimeout = 30 * time.Second
	}
	if opts.Trouble == nil {
		opts.Trouble = func(string, error) {}
	}
	if opts.ProjectChanged == nil {
		opts.ProjectChanged = func(*store.Tx, Project) error { return nil }
	}
	return &Directory{st: st, secrets: secrets, log: log, hub: hub, opts: opts}
}

// RecordRefusal writes an audit row about somebody who was turned away (agents I.4). Which refusals get a row is
// the caller's to decide.
func (d *Directory) RecordRefusal(ctx context.Context, e audit.Entry) error {
	return d.st.Update(ctx, "audit refusal", func(tx *store.Tx) error { return d.log.Append(tx, e) })
}

// record audits a change that a principal made.
func (d *Directory) record(tx *store.Tx, who Principal, action string, projectNo int64, targetType, targetID string,
	metadata map[string]any) error {
	meta, err := json.Marshal(metadata)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "encode audit metadata of %s", action)
	}
	if metadata == nil {
		meta = nil
	}
	return d.log.Append(tx, who.Did(audit.Entry{ProjectNo: projectNo, Action: action, TargetType: targetType,
		TargetID: &targetID, Metadata: meta}))
}

// Did completes the audit entry of something that the principal was allowed to do, and that succeeded.
func (p Principal) Did(e audit.Entry) audit.Entry {
	e.UserID, e.SourceIP, e.UserAgent = optional.Of(p.ID), optional.Of(p.SourceIP), optional.Of(p.UserAgent)
	e.Result, e.Outcome = audit.Success, audit.Allow
	return e
}

// wakeAfter hints the sessions of the agents once the transaction is durable.
func (d *Directory) wakeAfter(tx *store.Tx, agents ...int64) {
	tx.Hint(func() {
		for _, no := range agents {
			d.hub.Wake(AgentKey(no))
		}
	})
}

// named makes a NotFound that says what was not found, and passes any other error.
func named(err error, what string) error {
	if fault.Is(err, fault.NotFound) {
		return fault.Wrap(fault.NotFound, errors.Unwrap(err), "%s not found", what)
	}
	return err
}
