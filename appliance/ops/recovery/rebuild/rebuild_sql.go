package rebuild

import (
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// These statements read a database of any released schema.

func hasTable(tx store.Reader, name string) (found bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM sqlite_schema WHERE type = 'table' AND name = ?)`, name)
}

// holdsData is false for what a first start makes, and for a restored copy that was never served, which has no epoch.
func holdsData(tx store.Reader) (found bool, err error) {
	if err := tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM meta WHERE key = 'epoch')`).Scan(&found); err != nil || !found {
		return false, err
	}
	for _, table := range []string{"agents", "tasks", "schedules", "brokers", "notification_channels", "rooms", "room_agents", "daemons"} {
		if found, err = hasTable(tx, table); found {
			err = tx.QueryRow(`SELECT EXISTS (SELECT 1 FROM ` + table + `)`).Scan(&found)
		}
		if err != nil || found {
			break
		}
	}
	return found, err
}

func checkIntegrity(tx store.Reader) error {
	var verdict string
	if err := tx.QueryRow(`SELECT * FROM pragma_integrity_check LIMIT 1`).Scan(&verdict); err != nil || verdict == "ok" {
		return err
	}
	return fault.New(fault.Corrupt, "the file is damaged: %.200q", verdict)
}

// selectBackupTime is zero for a copy that Signalbox did not make.
func selectBackupTime(tx store.Reader) (time.Time, error) {
	at, found, err := store.MetaNumber(tx, "backup_at")
	if !found {
		return time.Time{}, err
	}
	return time.UnixMicro(at), nil
}

func selectAttachments(tx store.Reader) ([]string, error) {
	if found, err := hasTable(tx, "room_media"); !found {
		return nil, err
	}
	return store.Column[string](tx, `SELECT DISTINCT lower(hex(sha256)) FROM room_media`)
}
