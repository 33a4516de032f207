// Package mastersecret remembers which master secret a database expects, and lists what is lost without it. It stores only
// fingerprints, which are the key ids that audit rows carry anyway.
package mastersecret

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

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
	// Accepted is set if a person has accepted its loss.
	Accepted bool

	key string // tells it from all others, and from its replacement
}

// Status is how a set of secrets fits a database.
type Status struct {
	Matches           bool
	Current, Expected string // fingerprints
	Lost              []Item // also with Matches: after a loss was accepted, or a previous secret was dropped
}

// Unaccepted counts what is lost without anybody having accepted that.
func (s Status) Unaccepted() (n int) {
	for _, item := range s.Lost {
		if !item.Accepted {
			n++
		}
	}
	return n
}

// unknown stands for a secret of which only encrypted values are left.
const unknown = "unknown"

// record is what the database remembers.
type record struct {
	Expected string `json:"expected"`
	// A hash does not tell which secret made it. Row numbers only grow, so ranges of them do.
	Ranges map[Kind][]rowRange `json:"ranges"`
	// Accepted has the keys of the items whose loss was accepted.
	Accepted map[string]bool `json:"accepted,omitempty"`
}

// accept replaces the accepted losses.
func (r *record) accept(items []Item) {
	r.Accepted = map[string]bool{}
	for _, item := range items {
		r.Accepted[item.key] = true
	}
}

// namesOthers reports whether the database has been served under a secret that is not among these.
func (r *record) namesOthers(have fingerprints) bool {
	for _, ranges := range r.Ranges {
		if slices.ContainsFunc(ranges, func(rows rowRange) bool { return have.lack(rows.Fingerprint) }) {
			return true
		}
	}
	return false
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
		c.key = c.id.String()
		switch origin := r.origin(c.Kind, c.no); {
		case have.lack(origin):
			s.Lost = append(s.Lost, c.Item)
		case !s.Matches && c.Kind == AgentToken && origin != s.Current:
			s.Lost = append(s.Lost, Item{Kind: SigningSecret, Project: c.Project, Name: c.Name, key: "signing " + c.key})
		}
	}
	s.Lost = append(s.Lost, unreadable...)
	for i := range s.Lost {
		s.Lost[i].Accepted = r.Accepted[s.Lost[i].key]
	}
	return s, r, nil
}

func undecryptable(tx store.Reader, secrets access.SecretSet) (items []Item, err error) {
	sealer, err := secret.NewSealer(secrets.Current, secrets.Previous...)
	if err != nil {
		return nil, err
	}
	err = eachEncrypted(tx, func(item Item, sealed, label []byte) {
		if _, _, err := sealer.Open(sealed, label); err != nil {
			item.key = fmt.Sprintf("%.16x", sha256.Sum256(sealed))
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

	mayLack atomic.Bool // see Unaccepted
}

// Start must run before anything is written under the secrets. The current one becomes the expected one only if that is among
// them, as in a rotation. The status may lack Lost: an ordinary start reads one row, so that damage elsewhere does not stop it.
func (s *Service) Start(ctx context.Context) (status Status, err error) {
	var r record
	changed := false
	have := fingerprints(s.Secrets.AuditKeys().Fingerprints())
	err = s.Store.View(ctx, func(tx store.Reader) error {
		if r, err = selectRecord(tx); err != nil {
			return err
		}
		stored, current := r.Expected, have[0]
		mayBeBack := len(r.Accepted) > 0 && len(have) > 1 // a secret whose loss was accepted
		if stored == current && r.origin(AgentToken, math.MaxInt64) == current && !mayBeBack {
			status = Status{Matches: true, Current: current, Expected: current}
			return nil
		}
		if status, r, err = compare(tx, s.Secrets); err != nil {
			return err
		}
		if status.Matches {
			r.Expected = current
		}
		// What works again must be reported if it is lost once more.
		accepted := len(r.Accepted)
		r.accept(slices.DeleteFunc(slices.Clone(status.Lost), func(item Item) bool { return !item.Accepted }))
		agent, key, err := selectNextNumbers(tx)
		agents, keys := r.begin(AgentToken, agent, current), r.begin(APIKey, key, current)
		changed = agents || keys || stored != r.Expected || accepted != len(r.Accepted)
		return err
	})
	s.mayLack.Store(r.namesOthers(have))
	if err != nil || !changed {
		return status, err
	}
	return status, s.Store.Update(ctx, "record master secret", func(tx *store.Tx) error { return store.SetMetaJSON(tx, metaRecord, r) })
}

// Status is Compare for the server's secrets.
func (s *Service) Status(ctx context.Context) (Status, error) {
	return store.Get(ctx, s.Store, func(tx store.Reader) (Status, error) { return Compare(tx, s.Secrets) })
}

// Unaccepted is that of Status. Nothing more is lost while the server runs, so it stops reading once it has found none.
func (s *Service) Unaccepted(ctx context.Context) (int, error) {
	if !s.mayLack.Load() {
		return 0, nil
	}
	status, err := s.Status(ctx)
	if err == nil && status.Unaccepted() == 0 {
		s.mayLack.Store(false)
	}
	return status.Unaccepted(), err
}

// AcceptLoss makes the current secret the expected one, and accepts all that is lost. It deletes nothing, since the lost secret may
// yet turn up. Conflict if there is nothing to accept.
func (s *Service) AcceptLoss(ctx context.Context, who access.Principal) (status Status, err error) {
	err = s.Store.Update(ctx, "accept secret loss", func(tx *store.Tx) (err error) {
		var r record
		if status, r, err = compare(tx, s.Secrets); err != nil {
			return err
		}
		if status.Matches && status.Unaccepted() == 0 {
			return fault.New(fault.Conflict, "the master secret matches the database; there is no loss to accept")
		}
		r.Expected = status.Current
		r.accept(status.Lost)
		if err := store.SetMetaJSON(tx, metaRecord, r); err != nil {
			return err
		}
		details := map[string]any{"lost_items": len(status.Lost)}
		if !status.Matches {
			details["lost_fingerprint"] = status.Expected
		}
		return access.Record(tx, s.Log, who, "secret.loss_accepted", 0, "database", "signalbox", details)
	})
	if err != nil {
		return Status{}, err
	}
	s.Accepted()
	status.Matches, status.Expected = true, status.Current
	for i := range status.Lost {
		status.Lost[i].Accepted = true
	}
	return status, nil
}
