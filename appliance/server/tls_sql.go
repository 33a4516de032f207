package server

import "signalbox/store"

// metaAuthority is the key in table meta of the own authority's fingerprint. By it a restored database misses the authority.
const metaAuthority = "tls_authority"

func selectAuthority(tx store.Reader) (fingerprint string, err error) {
	err = store.NoRowIsZero(tx.QueryRow(`SELECT CAST(value AS TEXT) FROM meta WHERE key = ?`, metaAuthority).Scan(&fingerprint))
	return fingerprint, err
}

func putAuthority(tx *store.Tx, fingerprint string) error {
	_, err := tx.Exec(`INSERT INTO meta (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value`,
		metaAuthority, []byte(fingerprint))
	return err
}
