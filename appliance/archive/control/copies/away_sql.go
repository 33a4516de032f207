package copies

import (
	"time"

	"signalbox/appliance/archive/control/registry"
	"signalbox/store"
)

// Away is a daemon whose copies cannot be reached, because it is offline or its disk is not mounted.
type Away struct {
	Since time.Time // zero: it is not away
	Disk  bool
	// Allowed is the shortest time that the enabled policies which name the daemon let it be away; 0 if one of them does not.
	Allowed time.Duration
}

// Excused reports an absence that its policies allow.
func (a Away) Excused(now time.Time) bool { return now.Sub(a.Since) < a.Allowed }

// Absentees reads, by number, each daemon's allowance and whether it is away.
func Absentees(tx store.Reader) (map[int64]Away, error) {
	disks, err := registry.DisksAway(tx)
	if err != nil {
		return nil, err
	}
	all := map[int64]Away{}
	return all, store.Each(tx, func(row *store.Row) error {
		var no, allowed int64
		var a Away
		err := row.Scan(&no, &a.Since, &allowed)
		if since, away := disks[no]; away {
			a.Since, a.Disk = since, true
		}
		a.Allowed = time.Duration(allowed)
		all[no] = a
		return err
	}, `SELECT d.daemon_no, iif(d.online, NULL, d.offline_at), coalesce((
			SELECT min(iif(unhex(p.rule ->> 'source', '-') = d.id, 0, coalesce(p.rule ->> 'max_away', 0))) FROM archive_policies p
			WHERE p.enabled AND EXISTS (SELECT 1 FROM json_tree(p.rule) WHERE key IN ('source', 'daemon') AND unhex(atom, '-') = d.id)), 0)
		FROM daemons d WHERE d.forgotten_at IS NULL`)
}
