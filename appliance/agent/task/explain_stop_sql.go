package task

import "signalbox/store"

// selectCancelRoute returns the project's slug, and whether an agent of the engine is online to take a cancel.
func selectCancelRoute(tx store.Reader, projectNo int64, engine string) (project string, hasAgent bool, err error) {
	err = tx.QueryRow(`SELECT slug, EXISTS (SELECT 1 FROM agents WHERE project_no = ?1 AND revoked_at IS NULL AND state = 'online'
AND ?2 IN (SELECT value FROM json_each(engine_adapters))) FROM projects WHERE project_no = ?1`, projectNo, engine).Scan(&project, &hasAgent)
	return project, hasAgent, err
}
