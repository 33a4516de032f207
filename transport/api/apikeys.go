package api

import (
	"slices"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

func keyRoutes() []route {
	return section{title: "API keys", where: own, resource: "auth", readers: access.Admin, writers: access.Admin}.of(
		route{at: "GET /api-keys", id: "listAPIKeys", op: withQuery[shape.APIKeysQuery, []shape.APIKey]((*API).listKeys),
			about: "List API keys."},
		route{at: "POST /api-keys", id: "createAPIKey",
			op:     withBoth[shape.CreateQuery, deferred[shape.NewAPIKey], shape.MintedAPIKey]((*API).createKey),
			status: 201, lenient: true,
			about: "Create an API key. Its `token` is shown only once. Nobody can grant more than they have (403)."},
		route{at: "GET /api-keys/scopes", id: "listScopes", op: noInput[[]string]((*API).listScopes), about: "List all scopes."},
		route{at: "POST /api-keys/{id:uuid}/narrow", id: "narrowAPIKey", op: withBody[shape.NarrowAPIKey, shape.APIKey]((*API).narrowKey),
			about: "Reduce the scopes of an API key. Idempotent. Its token stays valid, and the keys that it created keep their scopes. " +
				"422 for a scope that the key does not have; 409 if it is revoked."},
		route{at: "DELETE /api-keys/{id:uuid}", id: "revokeAPIKey", op: withQuery[shape.RevokeKeyQuery, none]((*API).revokeKey),
			about: "Revoke an API key. Idempotent. The API keys and registration keys that it created are revoked too, " +
				"recursively, except the caller's own."},
	)
}

func (a *API) showKey(k *access.APIKey) shape.APIKey {
	return shape.APIKey{ID: k.ID.String(), Name: k.Name, Prefix: k.Prefix, Role: string(k.Role), Scopes: texts(k.Scopes), CreatedBy: k.CreatedBy,
		CreatedAt: shape.Time(k.CreatedAt), ExpiresAt: maybe(k.ExpiresAt), LastUsedAt: maybe(k.LastUsedAt), RevokedAt: maybe(k.RevokedAt),
		ProjectID: maybeID(k.ProjectID), ReadsPrivateRooms: k.ReadsPrivateRooms(a.opts.Clock.Now())}
}

func (a *API) listKeys(c *call, q shape.APIKeysQuery) ([]shape.APIKey, error) {
	list := a.Access.ListAPIKeys
	if q.Revoked {
		list = a.Access.ListRevokedAPIKeys
	}
	keys, err := list(c.Context(), c.who)
	if err != nil {
		return nil, err
	}
	if q.PrivateRooms {
		keys = slices.DeleteFunc(keys, func(k access.APIKey) bool { return !k.ReadsPrivateRooms(a.opts.Clock.Now()) })
	}
	var ids []string
	for i := range keys {
		ids = append(ids, keys[i].CreatedBy, keys[i].PersonID.String())
	}
	names, err := a.Access.Names(c.Context(), ids...)
	if err != nil {
		return nil, err
	}
	return each(keys, func(k *access.APIKey) shape.APIKey {
		out := a.showKey(k)
		out.CreatedByName, out.Person = names[k.CreatedBy], showNamed(k.PersonID, optional.Value(names[k.PersonID.String()]))
		return out
	}), nil
}

func (a *API) createKey(c *call, q shape.CreateQuery, body deferred[shape.NewAPIKey]) (out shape.MintedAPIKey, err error) {
	in, checks := body.decode()
	n := access.NewAPIKey{Name: in.Name, Role: access.Role(optional.Value(in.Role)), Scopes: in.Scopes, ProjectID: in.ProjectID.Ptr(),
		ExpiresInDays: in.ExpiresInDays, IfMissing: q.IfMissing}
	if !checks.Has("role") { // agents H.7: the key acts as its creator, limited by its scopes
		n.Role = c.who.In(n.ProjectID).Role
		if len(n.Scopes) == 0 {
			checks.Bad("role", "is required without scopes")
		}
	}
	if err := checks.err(); err != nil {
		return out, err
	}
	k, token, err := a.Access.CreateAPIKey(c.Context(), c.who, n)
	out = shape.MintedAPIKey{APIKey: a.showKey(&k), Token: token.Reveal()}
	if out.ReadsPrivateRooms {
		out.Warning = privateRoomsWarning(c.who)
	}
	return out, err
}

func privateRoomsWarning(maker access.Principal) string {
	if maker.Personal() && !maker.RoomAdmin {
		return "this key can read your private rooms and direct chats"
	}
	return "this key can read everybody's private rooms and direct chats"
}

func (a *API) narrowKey(c *call, in shape.NarrowAPIKey) (shape.APIKey, error) {
	k, err := a.Access.NarrowAPIKey(c.Context(), c.who, c.id("id"), in.Scopes)
	return a.showKey(&k), err
}

func (a *API) listScopes(*call) ([]string, error) { return access.AllScopes(), nil }

func (a *API) revokeKey(c *call, q shape.RevokeKeyQuery) (none, error) {
	revoke := a.Access.RevokeAPIKey
	if q.HandOver {
		revoke = a.Access.RevokeAPIKeyAndHandOver
	}
	return none{}, revoke(c.Context(), c.who, c.id("id"))
}
