package batch

import "signalbox/store"

// RunAs has a policy's next jobs made in the name of the principal, as those of a batch are in the name of whoever started it.
func RunAs(tx *store.Tx, batchNo int64, by string) error {
	b, err := ByNo(tx, batchNo)
	if err != nil {
		return err
	}
	b.StartedBy = by
	return updateBatch(tx, &b)
}
