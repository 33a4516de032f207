// Package access decides who may do what, for all planes: projects, API keys, roles and memberships.
package access

import (
	"context"

	"signalbox/appliance/audit"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/secret"
	"signalbox/appliance/kit/wake"
	"signalbox/store"
)

// SecretSet are the master secrets: Current makes and proves, Previous only prove, newest first.
type SecretSet struct {
	Current  secret.Bytes
	Previous []secret.Bytes
}

// AuditKeys derives the keys of the audit chain.
func (s SecretSet) AuditKeys() audit.Keys { return audit.NewKeys(s.Current, s.Previous...) }

// Each calls fn for every secret, the current one first, until fn returns true or an error.
func (s SecretSet) Each(fn func(secret.Bytes) (bool, error)) error {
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

// AccessKey is what the rights of REST callers are held under: it is woken when an API key is revoked, a membership or a
// person changed, a project archived or given another slug, or the allowlist reloaded.
// These are rare, so one key serves all callers.
type AccessKey struct{}

// Options are the Directory's hooks. Each may be nil.
type Options struct {
	// Trouble reports a failure that no caller sees: the last use of an API key was not recorded. It must not block.
	Trouble func(op string, err error)
	// ProjectChanged runs inside the transaction that renames, archives or activates a project.
	ProjectChanged func(tx *store.Tx, p Project) error
	// ActiveChanged runs inside the transaction that archives or activates a project.
	ActiveChanged func(tx *store.Tx, p Project) error
}

// Directory keeps projects, API keys and memberships. It is safe for concurrent use. A method that writes returns once the
// change and its audit row are durable.
type Directory struct {
	st      store.Lane
	secrets SecretSet
	log     *audit.Log
	hub     *wake.Hub
	opts    Options
}

// NewDirectory returns a Directory on the store.
func NewDirectory(st store.Lane, secrets SecretSet, log *audit.Log, hub *wake.Hub, opts Options) *Directory {
	if opts.Trouble == nil {
		opts.Trouble = func(string, error) {}
	}
	nothing := func(*store.Tx, Project) error { return nil }
	if opts.ProjectChanged == nil {
		opts.ProjectChanged = nothing
	}
	if opts.ActiveChanged == nil {
		opts.ActiveChanged = nothing
	}
	return &Directory{st: st, secrets: secrets, log: log, hub: hub, opts: opts}
}

// RecordRefusal writes an audit row about somebody who was turned away (agents I.4). Which refusals get a row is
// the caller's to decide.
func (d *Directory) RecordRefusal(ctx context.Context, e audit.Entry) error {
	return d.st.Update(ctx, "audit refusal", func(tx *store.Tx) error { return d.log.Append(tx, e) })
}

// Record audits a change that a principal made.
func Record(tx *store.Tx, log *audit.Log, who Principal, action string, projectNo int64, targetType, targetID string,
	metadata map[string]any) error {
	e := audit.Entry{ProjectNo: projectNo, Action: action, TargetType: targetType, TargetID: &targetID}
	return log.AppendWith(tx, who.Did(e), metadata)
}

// Did completes the audit entry of something that the principal was allowed to do, and that succeeded.
func (p Principal) Did(e audit.Entry) audit.Entry {
	e.UserID, e.SourceIP, e.UserAgent = optional.Of(p.ID), optional.Of(p.SourceIP), optional.Of(p.UserAgent)
	e.Result, e.Outcome = audit.Success, audit.Allow
	return e
}
