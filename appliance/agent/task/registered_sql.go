package task

import "signalbox/store"

func selectRegistered(tx store.Reader, projectNo int64) ([]Registered, error) {
	return store.All(tx, func(row *store.Row) (r Registered, err error) {
		err = row.Scan(&r.Engine, &r.Name, &r.Workers)
		return r, err
	}, `SELECT w.engine, t.value, count(*) FROM workers w, json_each(w.report, '$.tasks') t
		WHERE w.project_no = ? AND w.state = 'online' AND t.type = 'text' AND t.value <> '' GROUP BY 2, 1 ORDER BY 2, 1`, projectNo)
}
