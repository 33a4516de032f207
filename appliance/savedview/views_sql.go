package savedview

import "signalbox/store"

func selectViews(tx store.Reader, principal string) ([]View, error) {
	return store.All(tx, func(row *store.Row) (v View, err error) {
		err = row.Scan(&v.Name, &v.Address)
		return v, err
	}, `SELECT name, address FROM saved_views WHERE principal = ? ORDER BY name COLLATE NOCASE, name`, principal)
}

func insertView(tx *store.Tx, principal string, v View) error {
	return tx.Do(`INSERT INTO saved_views (principal, name, address) VALUES (?, ?, ?)`, principal, v.Name, v.Address)
}

func deleteView(tx *store.Tx, principal, name string) error {
	return tx.Do(`DELETE FROM saved_views WHERE principal = ? AND name = ?`, principal, name)
}
