package command

import (
	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/store"
)

// selectTransitions returns the newest rows of a command's timeline, oldest first.
func selectTransitions(tx store.Reader, commandNo int64, limit int) ([]Transition, error) {
	return store.List(tx, func(row *store.Row) (t Transition, err error) {
		err = row.Scan(&t.No, &t.CommandNo, &t.At, &t.Event, &t.Status, &t.Detail)
		return t, err
	}, `SELECT * FROM (SELECT transition_no, command_no, at, event, status, detail
		FROM command_transitions WHERE command_no = ? ORDER BY transition_no DESC LIMIT ?) ORDER BY transition_no`,
		commandNo, limit)
}

// selectStream returns transitions of the project with numbers in (after, upTo], oldest first, with their commands.
func selectStream(tx store.Reader, projectNo, after, upTo int64, f StreamFilter, limit int) ([]StreamItem, error) {
	var q store.Where
	q.And(`t.transition_no > ? AND t.transition_no <= ? AND t.project_no = ?`, after, upTo, projectNo)
	if f.CommandID != uuid.Nil {
		q.And(`c.id = ?`, f.CommandID)
	}
	if f.AgentID != uuid.Nil {
		q.And(`a.id = ?`, f.AgentID)
	}
	q.Equal(`t.status`, string(f.Status))
	q.Equal(`c.action`, f.Action)
	query := q.Text(`SELECT ` + commandColumns + `, t.transition_no, t.command_no, t.at, t.event, t.status, t.detail
FROM command_transitions t CROSS JOIN commands c ON c.command_no = t.command_no
JOIN projects p ON p.project_no = c.project_no LEFT JOIN agents a ON a.agent_no = c.agent_no`)
	return store.List(tx, func(row *store.Row) (StreamItem, error) {
		var t Transition
		c, err := scanCommand(row, &t.No, &t.CommandNo, &t.At, &t.Event, &t.Status, &t.Detail)
		return StreamItem{Transition: t, Command: c}, err
	}, query+` ORDER BY t.transition_no LIMIT ?`, append(q.Args, limit)...)
}

// streamBounds returns the ends of the log of transitions. The head is the highest number ever given, which
// pruning does not lower.
func streamBounds(tx store.Reader, projectNo int64) (b StreamBounds, err error) {
	if b.Pruned, err = prunedTransitions(tx, projectNo); err != nil {
		return b, err
	}
	if b.Head, err = task.QuerySequence(tx, "command_transitions"); err != nil {
		return b, err
	}
	err = tx.QueryRow(`SELECT coalesce(min(transition_no), 0) FROM command_transitions`).Scan(&b.First)
	return b, err
}
