package task

import "signalbox/store"

// selectBrokerView takes the problem from the server's own read, else from an online agent that has named an error.
func selectBrokerView(tx store.Reader, projectNo int64, engine, queue string) (b brokerView, err error) {
	err = tx.QueryRow(`SELECT coalesce(q.pending_count, 0), q.reserved_count, q.scheduled_count, q.consumer_count, `+sqlCountedAt+`, coalesce(
		(SELECT error FROM brokers WHERE project_no = ?1 AND engine = ?2 AND error <> ''),
		(SELECT r.error || ', says agent ' || a.name FROM broker_reports r JOIN agents a USING (agent_no)
			WHERE a.project_no = ?1 AND a.state = 'online' AND a.revoked_at IS NULL AND r.engine = ?2 AND r.error <> ''), '')
		FROM (SELECT 1) LEFT JOIN queues q ON q.project_no = ?1 AND q.engine = ?2 AND q.name = ?3`, projectNo, engine, queue).
		Scan(&b.depth, &b.reserved, &b.scheduled, &b.consumers, &b.countedAt, &b.problem)
	return b, err
}
