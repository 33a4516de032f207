package agent

import (
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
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
	Any                 bool   // a figure is above zero
}

// AgentSample is one stored agent_status frame (agents D.3).
type AgentSample struct {
	CapturedAt time.Time // the agent's time
	ReceivedAt time.Time
	Payload    []byte // JSON object as it arrived
}

// DirectoryOptions are the Directory's settings. Zero values take the defaults of agents K.
type DirectoryOptions struct {
	OfflineTimeout time.Duration // silence after which an agent is offline; 0 is 30 s
	StalePruneDays int           // days offline after which an agent is revoked; 0 never prunes
	Lazy           store.Lane    // for signs of life; nil is the store itself
}

// Directory keeps agents and their liveness, and says which agent a token proves. Its methods are safe
// for concurrent use; those that write return only when the write is durable, and have written their audit row with it.
type Directory struct {
	st      store.Lane
	secrets access.SecretSet
	log     *audit.Log
	hub     *wake.Hub
	opts    DirectoryOptions
}

// NewDirectory returns a Directory on the store.
func NewDirectory(st store.Lane, secrets access.SecretSet, log *audit.Log, hub *wake.Hub,
	opts DirectoryOptions) *Directory {
	if opts.OfflineTimeout <= 0 {
		opts.OfflineTimeout = 30 * time.Second
	}
	if opts.Lazy == nil {
		opts.Lazy = st
	}
	return &Directory{st: st, secrets: secrets, log: log, hub: hub, opts: opts}
}

// wakeAfter hints the sessions of the agents once the transaction is durable.
func (d *Directory) wakeAfter(tx *store.Tx, agents ...int64) {
	tx.Hint(func() {
		for _, no := range agents {
			d.hub.Wake(AgentKey(no))
		}
	})
}

// WakeProject makes the sessions of a project's agents check their access again once the transaction is durable.
func (d *Directory) WakeProject(tx *store.Tx, p access.Project) error {
	agents, err := liveAgentNos(tx, p.No)
	if err == nil {
		d.wakeAfter(tx, agents...)
	}
	return err
}
