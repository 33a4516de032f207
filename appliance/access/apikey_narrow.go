package access

import (
	"context"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/access/right"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// NarrowAPIKey replaces a key's scopes by some that they imply. It never widens a key, because whoever
// holds the token was not trusted with more. NotFound for a key that the principal may not revoke.
func (d *Directory) NarrowAPIKey(ctx context.Context, who Principal, id uuid.UUID, scopes []string) (k APIKey, err error) {
	if len(scopes) == 0 {
		return k, fault.Field("scopes", "must name at least one scope; revoke a key that needs none")
	}
	if err := checkScopes(scopes); err != nil {
		return k, err
	}
	scopes = slices.Compact(slices.Sorted(slices.Values(scopes)))
	err = d.st.Update(ctx, "narrow api key", func(tx *store.Tx) (err error) {
		if k, err = who.managedKey(tx, id, true); err != nil {
			return err
		}
		if k.RevokedAt != nil {
			return fault.New(fault.Conflict, "the key is revoked")
		}
		for _, s := range scopes {
			if !implies(k.Scopes, s) {
				return fault.Field("scopes", "the key does not have %s; create a new key to allow more", s)
			}
		}
		right.Changing(tx, d.hub, AccessKey{})
		changed, err := setAPIKeyScopes(tx, id, scopes)
		if err != nil || !changed {
			return err
		}
		meta := map[string]any{"from": k.Scopes, "scopes": scopes}
		k.Scopes = scopes
		return d.recordKey(tx, who, "api_key.narrowed", id, meta)
	})
	return k, err
}
