package notify

import (
	"github.com/google/uuid"

	"signalbox/appliance/attention/condition"
	"signalbox/store"
)

// These ask the subject itself, because its condition also ends when it is removed, and pauses after a start of the server.
var sqlOutageSubject = map[*condition.Condition]string{
	condition.AgentOffline:      `SELECT project_no, name, state = 'online' FROM agents WHERE id = ? AND revoked_at IS NULL`,
	condition.BrokerUnreachable: `SELECT project_no, target, error = '' FROM brokers WHERE id = ?`,
	condition.DaemonOffline:     `SELECT 0, name, online FROM daemons WHERE id = ? AND forgotten_at IS NULL`,
}

func selectOutageSubject(tx store.Reader, row *condition.Condition, id string) (x outageSubject, exists bool, err error) {
	x.id, err = uuid.Parse(id)
	if err != nil {
		return x, false, err
	}
	exists, err = store.Found(tx.QueryRow(sqlOutageSubject[row], x.id).Scan(&x.projectNo, &x.name, &x.isBack))
	return x, exists, err
}
