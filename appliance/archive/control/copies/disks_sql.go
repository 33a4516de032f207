package copies

import (
	"github.com/google/uuid"

	"signalbox/store"
)

// selectDeclaredApart reads, for the root that each backup copies to, the source that was on another disk when it was set up.
func selectDeclaredApart(tx store.Reader) (map[uuid.UUID]map[string]uuid.UUID, error) {
	all := map[uuid.UUID]map[string]uuid.UUID{}
	return all, store.Each(tx, func(row *store.Row) error {
		var source, target uuid.UUID
		var root string
		err := row.Scan(&source, &target, &root)
		if all[target] == nil {
			all[target] = map[string]uuid.UUID{}
		}
		all[target][root] = source
		return err
	}, `SELECT unhex(rule ->> 'source', '-'), unhex(rule ->> '$.on[0].daemon', '-'), rule ->> '$.on[0].root' FROM archive_policies
		WHERE rule ->> '$.backup.separate_disks'`)
}
