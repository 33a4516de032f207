package job

import "signalbox/store"

func updateRequest(tx *store.Tx, jobNo int64, request string) error {
	_, err := tx.Exec(`UPDATE archive_jobs SET request = ? WHERE job_no = ?`, request, jobNo)
	return err
}
