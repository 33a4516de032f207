package server

import "signalbox/store"

// NarrowedAfterSnapshot counts the API keys that a rollback would give scopes back to. It needs the reader of WayBack.ReadBoth.
func NarrowedAfterSnapshot(tx store.Reader) (n int, err error) {
	err = tx.QueryRow(`SELECT count(*) FROM main.api_keys k JOIN snapshot.api_keys s USING (id) WHERE k.revoked_at IS NULL
		AND EXISTS (SELECT value FROM json_each(s.scopes) EXCEPT SELECT value FROM json_each(k.scopes))`).Scan(&n)
	return n, err
}
