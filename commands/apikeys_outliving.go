package commands

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"signalbox/appliance/fault"
)

// survivor is a worker, room agent or person whose credential came from a key that is revoked now, and still works.
type survivor struct {
	Kind       string `json:"kind"`
	ID         string `json:"id"`
	Name       string `json:"name"`
	EndCommand string `json:"end_command"`

	path string // of its record
}

// tellRevoked reports the revocation of an API key or registration key, and what outlives it. The key is revoked whether or not
// that can be listed, so failing to list it is only a warning.
func (o *options) tellRevoked(ctx context.Context, c *client, noun, idField, id string) error {
	left, err := survivorsOf(ctx, c, id)
	if !o.json {
		o.out.text("%s %s revoked", noun, id)
	}
	if err != nil {
		o.out.say("warning: Agents and people that it made still work, and could not be listed: %v. "+
			"To see them, revoke %s again as an admin.", err, id)
	}
	if o.json {
		return o.out.document(field{idField, id}, field{"revoked", true}, field{"still_working", left})
	}
	if len(left) > 0 {
		o.out.say("These got their access through it and still work. If the key has leaked, end them:")
	}
	for _, s := range left {
		o.out.say("  %s %s: %s", s.Kind, oneLine(s.Name), s.EndCommand)
	}
	return nil
}

// survivorsOf finds the survivors of a key and of the keys revoked with it, as far back as the audit log reaches.
func survivorsOf(ctx context.Context, c *client, key string) ([]survivor, error) {
	grants, err := grantsOf(ctx, c, key)
	if err != nil {
		return nil, err
	}
	var projects []struct{ ID, Slug string }
	if err := c.get(ctx, "/projects", nil, &projects); err != nil {
		return nil, err
	}
	slugs := map[string]string{}
	for _, p := range projects {
		slugs[p.ID] = p.Slug
	}
	left := []survivor{}
	for _, g := range grants {
		if g.ProjectID != "" && slugs[g.ProjectID] == "" { // archived, which ends its workers
			continue
		}
		s := g.holder(slugs[g.ProjectID])
		var now struct {
			Name       string
			RevokedAt  *time.Time `json:"revoked_at"`
			DisabledAt *time.Time `json:"disabled_at"`
		}
		switch err := c.get(ctx, s.path, nil, &now); {
		case fault.Is(err, fault.NotFound):
		case err != nil:
			return nil, err
		case now.RevokedAt == nil && now.DisabledAt == nil:
			s.Name = now.Name
			left = append(left, s)
		}
	}
	return left, nil
}

// credentialRow is an audit row about a credential.
type credentialRow struct {
	ProjectID  string `json:"project_id"`
	UserID     string `json:"user_id"`
	TargetType string `json:"target_type"`
	TargetID   string `json:"target_id"`
	Metadata   struct {
		RevokedWith     string `json:"revoked_with"`
		RegistrationKey string `json:"registration_key_id"`
	} `json:"metadata"`
}

func (r credentialRow) holder(slug string) survivor {
	switch id := r.TargetID; r.TargetType {
	case "agent":
		return survivor{Kind: "worker", ID: id, path: "/projects/" + slug + "/agents/" + id,
			EndCommand: "signalbox agents revoke " + id + " --project " + slug}
	case "room_agent":
		return survivor{Kind: "room agent", ID: id, path: apiPath("room-agents", id), EndCommand: "signalbox roomagents delete " + id}
	default:
		return survivor{Kind: "person", ID: id, path: apiPath("people", id), EndCommand: "signalbox people disable " + id}
	}
}

// grantsOf returns one row for each holder of a credential that came from the key, or from one revoked with it.
func grantsOf(ctx context.Context, c *client, key string) (grants []credentialRow, err error) {
	revoked, err := credentialRows(ctx, c, "api_key.revoked", "registration_key.revoked")
	if err != nil {
		return nil, err
	}
	keys := map[string]bool{key: true}
	for _, r := range revoked {
		if r.Metadata.RevokedWith == key {
			keys[r.TargetID] = true
		}
	}
	const registeredOrRotated = "room_agent.r"
	rows, err := credentialRows(ctx, c, "agent.token.minted", registeredOrRotated, "person.created", "person.password.set",
		"membership.granted", "membership.updated")
	decided := map[string]bool{}
	for _, r := range rows {
		if decided[r.TargetID] {
			continue
		}
		granted := keys[r.UserID] || keys[r.Metadata.RegistrationKey]
		if granted {
			grants = append(grants, r)
		}
		// Only the newest key of a room agent works. A person's newer password proves nothing: they may have set it themselves.
		decided[r.TargetID] = granted || r.TargetType == "room_agent"
	}
	return grants, err
}

// credentialRows returns the rows whose action starts with each prefix in turn, newest first.
func credentialRows(ctx context.Context, c *client, prefixes ...string) (all []credentialRow, err error) {
	const most = 50_000
	for _, prefix := range prefixes {
		rows, more, err := list[credentialRow](ctx, c, "/audit", url.Values{"action_prefix": {prefix}, "outcome": {"allow"}}, most)
		if err != nil {
			return nil, err
		}
		if more != nil {
			return nil, fmt.Errorf("the audit log has more than %d rows of %s", most, prefix)
		}
		for _, r := range rows {
			all = append(all, r.V)
		}
	}
	return all, nil
}
