package daemon

import (
	"time"

	"signalbox/store"
)

// selectIdentity returns who this daemon is.
func selectIdentity(tx store.Reader) (Identity, error) {
	var i Identity
	var initial, ceiling, stable int64
	err := tx.QueryRow(`SELECT client_id, state_epoch, last_generation, inventory_revision, inventory_token,
		reconnect_initial, reconnect_cap, stable_reset FROM identity`).Scan(&i.ClientID, &i.Epoch,
		&i.LastGeneration, &i.InventoryRevision, &i.InventoryToken, &initial, &ceiling, &stable)
	i.Reconnect.Initial = time.Duration(initial) * time.Microsecond
	i.Reconnect.Cap = time.Duration(ceiling) * time.Microsecond
	i.Reconnect.StableReset = time.Duration(stable) * time.Microsecond
	return i, err
}

// setLastGeneration stores the generation; a lower one than is stored changes nothing.
func setLastGeneration(tx *store.Tx, generation uint64) error {
	return tx.Do("UPDATE identity SET last_generation = max(last_generation, ?)", int64(generation))
}

// setReconnect stores what control said about coming back.
func setReconnect(tx *store.Tx, r Reconnect) error {
	return tx.Do("UPDATE identity SET reconnect_initial = ?, reconnect_cap = ?, stable_reset = ?",
		r.Initial.Microseconds(), r.Cap.Microseconds(), r.StableReset.Microseconds())
}

// setInventory stores the inventory's revision and the change token it stands for.
func setInventory(tx *store.Tx, revision uint64, token string) error {
	return tx.Do("UPDATE identity SET inventory_revision = ?, inventory_token = ?", int64(revision), token)
}
