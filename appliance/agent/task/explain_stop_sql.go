package task

import "signalbox/store"

// selectCancelRoute returns the project's slug, and whether the server or an online agent of the engine can take a cancel.
func selectCancelRoute(tx store.Reader, projectNo int64, engine string) (project string, hasAgent bool, err error) {
	err = tx.QueryRow(`SELECT slug, EXISTS (SELECT 1 FROM agents WHERE project_no = ?1 AND revoked_at IS NULL AND state = 'online'
AND ?2 IN (SELECT value FROM json_each(engine_adapters))) OR EXISTS (SELECT 1 FROM brokers WHERE project_no = ?1 AND engine = ?2 AND control)
FROM projects WHERE project_no = ?1`, projectNo, engine).Scan(&project, &hasAgent)
	return project, hasAgent, err
}
