package failure

import "signalbox/store"

// IdentifyIn is Identify within a project. A failure stays with the coarse group that an earlier version made for its kind, so that
// an upgrade neither splits that group nor brings back what was ignored.
func IdentifyIn(tx store.Reader, projectNo int64, engine, taskName, exception, traceback string) (Identity, error) {
	id, coarse := identities(engine, taskName, exception, traceback)
	if coarse.Fingerprint == id.Fingerprint {
		return id, nil
	}
	var stored bool
	err := tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM failure_groups WHERE project_no = ? AND fingerprint = ? AND is_coarse)`,
		projectNo, coarse.Fingerprint).Scan(&stored)
	if stored {
		return coarse, err
	}
	return id, err
}
