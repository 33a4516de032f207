package copies

import (
	"signalbox/store"
)

// selectAlerted reads the absences that have an alert, the latest first.
func selectAlerted(tx store.Reader) ([]*absence, error) {
	return queryAbsences(tx, `WHERE alert <> '' ORDER BY since DESC, daemon_no DESC`)
}

// selectRotState also says whether a copy that is not listed may be listed again.
func selectRotState(tx store.Reader, p place) (listed, rotten, awaited bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM daemon_resources WHERE daemon_no = ?1 AND resource_id = ?2 AND absent = 0),
		EXISTS (SELECT 1 FROM archive_copies WHERE daemon_no = ?1 AND resource_id = ?2 AND rotten_since IS NOT NULL),
		EXISTS (SELECT 1 FROM archive_copies WHERE daemon_no = ?1 AND resource_id = ?2 AND outdated > 0)
			OR EXISTS (SELECT 1 FROM archive_absences WHERE daemon_no = ?1 AND resource_id = ?2)`, p.daemonNo, p.resource).Scan(&listed, &rotten, &awaited)
	return listed, rotten, awaited, err
}

// DismissIncomplete ends the alerts about the incomplete copies of content that a policy stops keeping. A folder that has shrunk has
// another key than its absence.
func DismissIncomplete(tx *store.Tx, key string) error {
	return tx.Do(`DELETE FROM archive_absences AS a WHERE alert = 'missing' AND (content = ?1 OR state = 'lacking' AND EXISTS (
		SELECT 1 FROM daemon_resources r WHERE r.daemon_no = a.daemon_no AND r.resource_id = a.resource_id AND 'tree:' || r.tree = ?1))`, key)
}
