package right

import (
	"signalbox/store"
)

// MakerRevoked reports whether the principal is an API key that was revoked.
func MakerRevoked(tx *store.Tx, principal string) (revoked bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM api_keys WHERE id = unhex(?, '-') AND revoked_at IS NOT NULL)`, principal)
}
