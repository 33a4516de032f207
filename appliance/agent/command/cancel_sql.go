package command

import "signalbox/store"

func wasSent(tx store.Reader, no int64) (sent bool, err error) {
	err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM deliveries WHERE command_no = ?)`, no).Scan(&sent)
	return sent, err
}
