package bulkretry

import (
	"fmt"

	"signalbox/appliance/held"
	"signalbox/appliance/kit/human"
	"signalbox/store"
)

func setOpenWaits(tx *store.Tx, reason string) error {
	return tx.Do(`UPDATE bulk_retries SET wait_reason = ? WHERE is_open = 1`, reason)
}

func selectHeld(tx store.Reader) ([]held.Item, error) {
	return store.All(tx, func(row *store.Row) (held.Item, error) {
		it := held.Item{Kind: held.BulkRetry}
		var left, total int
		err := row.Scan(&it.No, &it.ID, &it.ProjectNo, &it.Name, &left, &total, &it.DueAt)
		it.Detail = fmt.Sprintf("%d of %s left", left, human.Count(total, "task"))
		return it, err
	}, `SELECT b.bulk_retry_no, c.id, b.project_no, `+held.SQLBulkRetryName+`,
			b.total - b.completed - b.failed - b.timed_out - b.refused - b.cancelled,
			b.total, b.created_at
		FROM bulk_retries b CROSS JOIN commands c ON c.command_no = b.command_no WHERE b.is_open = 1 AND c.on_hold`)
}
