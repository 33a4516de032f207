// Package mastersecret remembers which master secret a database expects, and lists what is lost without it. It stores only
// fingerprints, which are the key ids that audit rows carry anyway.
package mastersecret

import (
	"context"
	"math"
	"slices"

	"signalbox/appliance/access"
	"signalbox/appliance/audit"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/secret"
	"signalbox/store"
)

// Kind is a kind of thing that depends on a master secret.
type Kind string

// The kinds.
const (
	AgentToken    Kind = "agent_token"
	SigningSecret Kind = "signing_secret"
	APIKey        Kind = "api_key"
	Channel       Kind = "channel"
	UserChannel   Kind = "user_channel"
	Broker        Kind = "broker"
	Bridge        Kind = "bridge"
	Schedule      Kind = "schedule"
	SecondFactor  Kind = "second_factor"
)

var remedies = map[Kind]string{
	AgentToken:    "revoke the agent, then `signalbox agents create NAME`",
	SigningSecret: "give the agent the new one: `signalbox agents secret AGENT`",
	APIKey:        "revoke the key, then `signalbox apikeys create NAME`",
	Channel:       "enter its settings again: `signalbox notifications channels update CHANNEL`",
	UserChannel:   "the user sets up notifications for mentions again",
	Broker:        "enter its URL again: `signalbox brokers set`",
	Bridge:        "enter its tokens again: `signalbox bridges update BRIDGE`",
	Schedule:      "enter its arguments again: `signalbox schedules update SCHEDULE`",
	SecondFactor:  "`signalbox users reset PERSON --reset-two-factor`",
}

// Remedy says how to replace a lost thing of this kind.
func (k Kind) Remedy() string { return remedies[k] }

// Item is something that depends on a master secret.
type Item struct {
	Kind    Kind
	Project string // slug; "" outside projects
	Name    string
}

// Status is how a set of secrets fits a database.
type Status struct {
	Matches           bool
	Current, Expected string // fingerprints
	Lost              []Item // also with Matches: after a loss was accepted, or a previous secret was dropped
}

// unknown stands for a secret of which only encrypted values are left.
const unknown = "unknown"

// record is what the database remembers.
type record struct {
	Expected string `json:"expected"`
	// A hash does not tell which secret made it. Row numbers only grow, so ranges of them do.
	Ranges map[Kind][]rowRange `json:"ranges"`
}

type rowRange struct {
	From        int64  `json:"from"`
	Fingerprint string `json:"fingerprint"`
}

// begin notes that the rows from this number on are made under a secret, and reports whether that is new.
func (r *record) begin(kind Kind, from int64, fingerprint string) bool {
	ranges := r.Ranges[kind]
	if n := len(ranges); n > 0 && ranges[n-1].Fingerprint == fingerprint {
		return false
	}
	r.Ranges[kind] = append(ranges, rowRange{from, fingerprint})
	return true
}

// origin returns the fingerprint of the secret that a credential was made under; "" if that is not known.
func (r *record) origin(kind Kind, no int64) string {
	for _, rows := range slices.Backward(r.Ranges[kind]) {
		if rows.From <= no {
			return rows.Fingerprint
		}
	}
	return ""
}

// fingerprints are those of the configured secrets, the current one first.
type fingerprints []string

func (f fingerprints) lack(id string) bool { return id != "" && !slices.Contains(f, id) }

// Compare reads how the secrets fit a database, which may have an older schema.
func Compare(tx store.Reader, secrets access.SecretSet) (Status, error) {
	s, _, err := compare(tx, secrets)
	return s, err
}

func compare(tx store.Reader, secrets access.SecretSet) (s Status, r record, err error) {
	have := fingerprints(secrets.AuditKeys().Fingerprints())
	credentials, err := selectCredentials(tx)
	if err != nil {
		return s, r, err
	}
	unreadable, err := undecryptable(tx, secrets)
	if err != nil {
		return s, r, err
	}
	if r, err = selectRecord(tx); err == nil && r.Expected == "" {
		r, err = infer(tx, have, credentials, len(unreadable) > 0)
	}
	if err != nil {
		return s, r, err
	}
	s = Status{Matches: !have.lack(r.Expected) || r.Expected == unknown && len(unreadable) == 0, Current: have[0], Expected: r.Expected}
	for _, c := range credentials {
		switch origin := r.origin(c.Kind, c.no); {
		case have.lack(origin):
			s.Lost = append(s.Lost, c.Item)
		case !s.Matches && c.Kind == AgentToken && origin != s.Current:
			s.Lost = append(s.Lost, Item{SigningSecret, c.Project, c.Name})
		}
	}
	s.Lost = append(s.Lost, unreadable...)
	return s, r, nil
}

func undecryptable(tx store.Reader, secrets access.SecretSet) (items []Item, err error) {
	sealer, err := secret.NewSealer(secrets.Current, secrets.Previous...)
	if err != nil {
		return nil, err
	}
	err = eachEncrypted(tx, func(item Item, sealed, label []byte) {
		if _, _, err := sealer.Open(sealed, label); err != nil {
			items = append(items, item)
		}
	})
	return items, err
}

// infer makes the record of a database that has none. The last audit row is no proof: a server under a wrong secret writes rows too.
func infer(tx store.Reader, have fingerprints, credentials []credential, unreadable bool) (record, error) {
	r := record{Expected: have[0], Ranges: map[Kind][]rowRange{}}
	t, err := selectTraces(tx)
	if err != nil {
		return r, err
	}
	if unreadable {
		r.Expected = unknown
	}
	for _, c := range credentials {
		origin, logged := t.created[c.id.String()]
		if !logged { // retention took the row: it was this secret, or an even older one
			origin = t.oldest
		}
		if r.begin(c.Kind, c.no, origin); have.lack(origin) {
			r.Expected = origin
		}
	}
	if have.lack(t.lastAllowed) {
		r.Expected = t.lastAllowed
	}
	return r, nil
}

// Service keeps the record of a running server.
type Service struct {
	Store    store.Lane
	Secrets  access.SecretSet
	Log      *audit.Log
	Accepted func() // called once a loss was accepted
}

// Start must run before anything is written under the secrets. The current one becomes the expected one only if that is among
// them, as in a rotation. The status may lack Lost: an ordinary start reads one row, so that damage elsewhere does not stop it.
func (s *Service) Start(ctx context.Context) (status Status, err error) {
	var r record
	changed := false
	err = s.Store.View(ctx, func(tx store.Reader) error {
		if r, err = selectRecord(tx); err != nil {
			return err
		}
		stored, current := r.Expected, s.Secrets.AuditKeys().Fingerprints()[0]
		if stored == current && r.origin(AgentToken, math.MaxInt64) == current {
			status = Status{Matches: true, Current: current, Expected: current}
			return nil
		}
		if status, r, err = compare(tx, s.Secrets); err != nil {
			return err
		}
		if status.Matches {
			r.Expected = current
		}
		agent, key, err := selectNextNumbers(tx)
		agents, keys := r.begin(AgentToken, agent, current), r.begin(APIKey, key, current)
		changed = agents || keys || stored != r.Expected
		return err
	})
	if err != nil || !changed {
		return status, err
	}
	return status, s.Store.Update(ctx, "record master secret", func(tx *store.Tx) error { return putRecord(tx, r) })
}

// Status is Compare for the server's secrets.
func (s *Service) Status(ctx context.Context) (status Status, err error) {
	err = s.Store.View(ctx, func(tx store.Reader) error {
		status, err = Compare(tx, s.Secrets)
		return err
	})
	return status, err
}

// AcceptLoss makes the current secret the expected one. It deletes nothing, since the lost one may yet turn up. Conflict if the
// secret matches.
func (s *Service) AcceptLoss(ctx context.Context, who access.Principal) (status Status, err error) {
	err = s.Store.Update(ctx, "accept secret loss", func(tx *store.Tx) (err error) {
		var r record
		if status, r, err = compare(tx, s.Secrets); err != nil {
			return err
		}
		if status.Matches {
			return fault.New(fault.Conflict, "the master secret matches the database; there is no loss to accept")
		}
		r.Expected = status.Current
		if err := putRecord(tx, r); err != nil {
			return err
		}
		return access.Record(tx, s.Log, who, "secret.loss_accepted", 0, "database", "signalbox",
			map[string]any{"lost_fingerprint": status.Expected, "lost_items": len(status.Lost)})
	})
	if err != nil {
		return Status{}, err
	}
	s.Accepted()
	status.Matches, status.Expected = true, status.Current
	return status, nil
}
