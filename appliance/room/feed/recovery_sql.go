package feed

import (
	"signalbox/store"
)

// metaRecovering is the key in table meta of the last agent that a recovery has done; it is there while one is running.
const metaRecovering = "rooms_recovering"

// selectRecovery says how far a recovery has come: through which agent.
func selectRecovery(tx store.Reader) (throughAgent int64, running bool, err error) {
	return store.MetaNumber(tx, metaRecovering)
}

// SetRecovery notes that a recovery is running, and through which agent it has come.
func SetRecovery(tx *store.Tx, throughAgent int64) error {
	return store.SetMetaNumber(tx, metaRecovering, throughAgent)
}
