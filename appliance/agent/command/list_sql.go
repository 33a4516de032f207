package command

import (
	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/store"
)

const (
	// fewOpen is the number of open commands up to which a list of them starts from their index rather than from the history.
	fewOpen = 5000

	fromOpen    = ` FROM commands INDEXED BY commands_deadline`
	fromHistory = ` FROM commands INDEXED BY commands_by_project`
)

// listCommands reads a stretch of the project's commands, newest first. Numbers grow with the time of issue, so the order
// of numbers is the order of the list.
func listCommands(tx store.Reader, projectNo int64, f Filter, page agent.Page) (s agent.Stretch[Command], err error) {
	q, err := commandsAfter(tx, projectNo, page)
	if err != nil {
		return s, err
	}
	few := false
	if f.Status != "" && !f.Status.Terminal() {
		if few, err = store.AtMost(tx, fewOpen, `SELECT 1`+fromOpen+` WHERE `+OpenCommands); err != nil {
			return s, err
		}
	}
	from, edge := fromHistory, agent.Cursor{}
	if few {
		from = fromOpen
		q.And(OpenCommands)
	} else {
		var no int64
		err := tx.QueryRow(q.Text(`SELECT command_no, issued_at, id`+from)+` ORDER BY command_no DESC LIMIT 1 OFFSET ?`,
			append(q.Args, page.EdgeOffset())...).Scan(&no, &edge.At, &edge.ID)
		if store.NoRowIsZero(err) != nil {
			return s, err
		}
		q.And(`command_no >= ?`, no)
	}
	q.Equal(`status`, string(f.Status))
	q.Equal(`action`, f.Action)
	if f.AgentID != uuid.Nil {
		q.And(`agent_no = (SELECT a.agent_no FROM agents a WHERE a.id = ?)`, f.AgentID)
	}
	if !f.Since.IsZero() { // no bound of the walk: a clock may have been set back
		q.And(`issued_at >= ?`, f.Since)
	}
	rows, err := store.List(tx, func(row *store.Row) (Command, error) {
		return scanCommand(row)
	}, `SELECT `+commandColumns+fromCommands+` WHERE c.command_no IN (`+q.Text(`SELECT command_no`+from)+
		` ORDER BY command_no DESC LIMIT ?) ORDER BY c.command_no DESC`, append(q.Args, page.Limit)...)
	return agent.StretchTo(edge, rows, page), err
}

// commandsAfter are the conditions for the project's commands from the beginning of a page on.
func commandsAfter(tx store.Reader, projectNo int64, page agent.Page) (q store.Where, err error) {
	q.And(`project_no = ?`, projectNo)
	if page.After.IsZero() {
		return q, nil
	}
	var no int64
	found, err := store.Found(tx.QueryRow(`SELECT command_no FROM commands WHERE id = ? AND project_no = ?`, page.After.ID, projectNo).Scan(&no))
	if found {
		q.And(`command_no `+page.Below()+` ?`, no)
	} else { // retention has removed it: its time still tells the place
		q.And(`issued_at < ?`, page.After.At)
	}
	return q, err
}
