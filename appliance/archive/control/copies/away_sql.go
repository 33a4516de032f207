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
	// Without such a policy, the disabled ones decide.
	Allowed time.Duration
	InUse   bool      // an enabled policy names the daemon
	BackAt  time.Time // when it last returned after being offline for long; may be zero
}

// Excused reports an absence that its policies allow.
func (a Away) Excused(now time.Time) bool { return now.Sub(a.Since) < a.Allowed }

// Absentees reads, by number, each daemon's allowance and whether it is away.
func Absentees(tx store.Reader) (map[int64]Away, error) {
	disks, err := registry.DisksAway(tx)
	if err != nil {
		return nil, err
	}
	returns, err := registry.Returns(tx)
	if err != nil {
		return nil, err
	}
	all := map[int64]Away{}
	return all, store.Each(tx, func(row *store.Row) error {
		var no, allowed int64
		var a Away
		err := row.Scan(&no, &a.Since, &allowed, &a.InUse)
		if since, away := disks[no]; away {
			a.Since, a.Disk = since, true
		}
		a.Allowed, a.BackAt = time.Duration(allowed), returns[no]
		all[no] = a
		return err
	}, `SELECT d.daemon_no, iif(d.online, NULL, d.offline_at), coalesce((
			SELECT min(iif(unhex(p.rule ->> 'source', '-') = d.id, 0, coalesce(p.rule ->> 'max_away', 0))) FROM archive_policies p
			WHERE EXISTS (SELECT 1 FROM json_tree(p.rule) WHERE key IN ('source', 'daemon') AND unhex(atom, '-') = d.id)
			GROUP BY p.enabled ORDER BY p.enabled DESC LIMIT 1), 0),
		EXISTS (SELECT 1 FROM archive_policies p, json_tree(p.rule) WHERE p.enabled AND key IN ('source', 'daemon') AND unhex(atom, '-') = d.id)
		FROM daemons d WHERE d.forgotten_at IS NULL`)
}
