package doctor

import "signalbox/store"

const sqlContents = `SELECT (SELECT count(*) FROM agents WHERE revoked_at IS NULL) + (SELECT count(*) FROM room_agents)
+ (SELECT count(*) FROM daemons WHERE forgotten_at IS NULL), EXISTS (SELECT 1 FROM sqlite_schema WHERE name GLOB '_litestream_*')`

// SelectContents reads what the database tells about its surroundings.
func SelectContents(tx store.Reader) (c Contents, err error) {
	err = tx.QueryRow(sqlContents).Scan(&c.Peers, &c.Litestream)
	return c, err
}
