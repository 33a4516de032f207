package access

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/access/right"
	"signalbox/store"
)

// RevokeAPIKey ends a key for good, with the API keys and registration keys that it made, and theirs. If the caller's own key
// is among those, it takes the place of the revoked one instead: that is how a key is replaced. NotFound for a key that does
// not exist or that the principal may not see.
func (d *Directory) RevokeAPIKey(ctx context.Context, who Principal, id uuid.UUID) error {
	return d.revokeKey(ctx, who, id, false)
}

// RevokeAPIKeyAndHandOver is RevokeAPIKey, but what the key made goes on as made by the caller; by the key's own maker when it
// revokes itself. The heir is not a free choice, or a stolen key could move its offspring out of reach.
func (d *Directory) RevokeAPIKeyAndHandOver(ctx context.Context, who Principal, id uuid.UUID) error {
	return d.revokeKey(ctx, who, id, true)
}

func (d *Directory) revokeKey(ctx context.Context, who Principal, id uuid.UUID, handOver bool) error {
	return d.st.Update(ctx, "revoke api key", func(tx *store.Tx) error {
		k, err := who.managedKey(tx, id, true)
		if err != nil {
			return err
		}
		right.Changing(tx, d.hub, AccessKey{})
		r := revocation{d: d, tx: tx, who: who, key: k}
		if err := r.walk(r.spareCaller); err != nil {
			return err
		}
		if err := r.spareOthers(k.ID); err != nil {
			return err
		}
		if handOver {
			if err := r.handOver(); err != nil {
				return err
			}
		}
		return r.walk(r.revoke)
	})
}

// revocation is the revoking of one key, inside its transaction.
type revocation struct {
	d   *Directory
	tx  *store.Tx
	who Principal
	key APIKey
}

// walk visits the key and all that descend from it. It passes through revoked ones, whose keys earlier releases left alive.
func (r revocation) walk(visit func(uuid.UUID) error) error {
	for todo := []uuid.UUID{r.key.ID}; len(todo) > 0; {
		made, err := apiKeysMadeBy(r.tx, todo[0])
		if err != nil {
			return err
		}
		if err := visit(todo[0]); err != nil {
			return err
		}
		todo = append(todo[1:], made...)
	}
	return nil
}

// spareCaller lifts the caller's key out from under the revoked one. That also keeps a hand-over from making a cycle.
func (r revocation) spareCaller(id uuid.UUID) error {
	if id == r.key.ID || id.String() != r.who.ID {
		return nil
	}
	return r.give(id, r.key.CreatedBy)
}

// spareOthers lifts out the keys that the caller may not revoke: they were handed over to a person who has lost rights since.
func (r revocation) spareOthers(maker uuid.UUID) error {
	made, err := apiKeysMadeBy(r.tx, maker)
	if err != nil {
		return err
	}
	for _, id := range made {
		k, err := apiKeyByID(r.tx, id)
		switch {
		case err != nil:
		case r.who.manages(k, true):
			err = r.spareOthers(id)
		default:
			err = r.give(id, r.key.CreatedBy)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (r revocation) handOver() error {
	heir := r.who.ID
	if heir == r.key.ID.String() {
		heir = r.key.CreatedBy
	}
	made, err := apiKeysMadeBy(r.tx, r.key.ID)
	if err != nil {
		return err
	}
	for _, id := range made {
		if err := r.give(id, heir); err != nil {
			return err
		}
	}
	if made, err = setRoomKeysMaker(r.tx, r.key.ID, heir); err != nil {
		return err
	}
	return r.recordRoomKeys("registration_key.handed_over", made, map[string]any{"from": r.key.ID, "to": heir})
}

func (r revocation) give(id uuid.UUID, heir string) error {
	if err := setAPIKeyMaker(r.tx, id, heir); err != nil {
		return err
	}
	return r.d.recordKey(r.tx, r.who, "api_key.handed_over", id, map[string]any{"from": r.key.ID, "to": heir})
}

func (r revocation) revoke(id uuid.UUID) error {
	made, err := revokeRoomKeysMadeBy(r.tx, id)
	if err != nil {
		return err
	}
	if err := r.recordRoomKeys("registration_key.revoked", made, map[string]any{"revoked_with": r.key.ID}); err != nil {
		return err
	}
	if live, err := revokeAPIKey(r.tx, id); err != nil || !live {
		return err
	}
	meta := map[string]any{}
	if id != r.key.ID {
		meta["revoked_with"] = r.key.ID
	}
	return r.d.recordKey(r.tx, r.who, "api_key.revoked", id, meta)
}

func (r revocation) recordRoomKeys(action string, ids []uuid.UUID, meta map[string]any) error {
	for _, id := range ids {
		if err := Record(r.tx, r.d.log, r.who, action, 0, "registration_key", id.String(), meta); err != nil {
			return err
		}
	}
	return nil
}
