package api

import (
	"net/http"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func showKey(k *access.APIKey) shape.APIKey {
	out := shape.APIKey{ID: k.ID.String(), Name: k.Name, Prefix: k.Prefix, Role: string(k.Role), Scopes: texts(k.Scopes), CreatedBy: k.CreatedBy,
		CreatedAt: shape.Time(k.CreatedAt), ExpiresAt: maybe(k.ExpiresAt), LastUsedAt: maybe(k.LastUsedAt), RevokedAt: maybe(k.RevokedAt)}
	if k.ProjectID != nil {
		id := k.ProjectID.String()
		out.ProjectID = &id
	}
	return out
}

func (a *API) listKeys(w http.ResponseWriter, c *call) error {
	q, list := c.query(), a.Access.ListAPIKeys
	if q.flag("revoked", false) {
		list = a.Access.ListRevokedAPIKeys
	}
	if err := q.err(); err != nil {
		return err
	}
	keys, err := list(c.Context(), c.who)
	if err != nil {
		return err
	}
	var ids []string
	for i := range keys {
		ids = append(ids, keys[i].CreatedBy, keys[i].PersonID.String())
	}
	names, err := a.Access.Names(c.Context(), ids...)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusOK, each(keys, func(k *access.APIKey) shape.APIKey {
		out := showKey(k)
		out.CreatedByName, out.Person = names[k.CreatedBy], showNamed(k.PersonID, optional.Value(names[k.PersonID.String()]))
		return out
	}))
}

// maxScopes bounds what is read of scopes; the Directory has the rule.
const maxScopes = 1000

// createKey answers with the key itself, this once.
func (a *API) createKey(w http.ResponseWriter, c *call) error {
	b, err := c.body()
	if err != nil {
		return err
	}
	defer b.release()
	n := access.NewAPIKey{Name: b.required("name"), Role: access.Role(optional.Value(b.text("role"))),
		Scopes: b.texts("scopes", maxScopes), ProjectID: b.id("project_id"), ExpiresInDays: b.int("expires_in_days")}
	if !b.has("role") { // as agents H.7 has it: the key acts as its maker, held to its scopes
		n.Role = c.who.In(n.ProjectID).Role
		if len(n.Scopes) == 0 {
			b.bad("role", "is required without scopes")
		}
	}
	if err := b.err(); err != nil {
		return err
	}
	k, text, err := a.Access.CreateAPIKey(c.Context(), c.who, n)
	if err != nil {
		return err
	}
	return reply(w, c, http.StatusCreated, shape.MintedAPIKey{APIKey: showKey(&k), Token: text.Reveal()})
}

func (a *API) listScopes(w http.ResponseWriter, c *call) error {
	return reply(w, c, http.StatusOK, access.AllScopes())
}

func (a *API) revokeKey(w http.ResponseWriter, c *call) error {
	id, err := c.pathID("id")
	if err != nil {
		return err
	}
	q := c.query()
	revoke := a.Access.RevokeAPIKey
	if q.flag("hand_over", false) {
		revoke = a.Access.RevokeAPIKeyAndHandOver
	}
	if err := q.err(); err != nil {
		return err
	}
	if err := revoke(c.Context(), c.who, id); err != nil {
		return err
	}
	w.WriteHeader(http.StatusNoContent)
	return nil
}
