package account

import "signalbox/store"

const selectFactors = `SELECT person_no, sealed, last_step, failures, failed_at FROM second_factors`

func (f *factor) dest() []any {
	return []any{&f.personNo, &f.sealed, &f.lastStep, &f.failures, &f.failedAt}
}

func factorOf(tx store.Reader, personNo int64) (f factor, found bool, err error) {
	found, err = store.Found(tx.QueryRow(selectFactors+` WHERE person_no = ?`, personNo).Scan(f.dest()...))
	return f, found, err
}

func allFactors(tx store.Reader) ([]factor, error) {
	return store.List(tx, func(row *store.Row) (f factor, err error) {
		err = row.Scan(f.dest()...)
		return f, err
	}, selectFactors)
}

func putFactor(tx *store.Tx, f factor) error {
	return tx.Do(`INSERT INTO second_factors (person_no, sealed, last_step, failures, failed_at) VALUES (?1, ?2, ?3, ?4, ?5)
		ON CONFLICT (person_no) DO UPDATE SET sealed = ?2, last_step = ?3, failures = ?4, failed_at = ?5`,
		f.personNo, f.sealed, f.lastStep, f.failures, f.failedAt)
}

// deleteFactor takes the recovery codes along.
func deleteFactor(tx *store.Tx, personNo int64) (bool, error) {
	res, err := tx.Exec(`DELETE FROM second_factors WHERE person_no = ?`, personNo)
	return res.RowsAffected() > 0, err
}

func replaceRecoveryCodes(tx *store.Tx, personNo int64, hashes [][]byte) error {
	if err := tx.Do(`DELETE FROM recovery_codes WHERE person_no = ?`, personNo); err != nil {
		return err
	}
	for _, hash := range hashes {
		if err := tx.Do(`INSERT INTO recovery_codes (person_no, code_hash) VALUES (?, ?)`, personNo, hash); err != nil {
			return err
		}
	}
	return nil
}

func deleteRecoveryCode(tx *store.Tx, personNo int64, hash []byte) (bool, error) {
	res, err := tx.Exec(`DELETE FROM recovery_codes WHERE person_no = ? AND code_hash = ?`, personNo, hash)
	return res.RowsAffected() > 0, err
}

func countRecoveryCodes(tx store.Reader, personNo int64) (n int, err error) {
	return store.Scalar[int](tx, `SELECT count(*) FROM recovery_codes WHERE person_no = ?`, personNo)
}
