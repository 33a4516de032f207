package store

import (
	"encoding/json"
	"fmt"
	"strconv"

	"signalbox/appliance/kit/fault"
)

const sqlSetMeta = `INSERT INTO meta (key, value) VALUES (?, ?) ON CONFLICT (key) DO UPDATE SET value = excluded.value`

// Meta reads a value from table meta, which every released schema has. It is nil if there is none.
func Meta(r Reader, key string) (value []byte, err error) {
	err = NoRowIsZero(r.QueryRow(`SELECT value FROM meta WHERE key = ?`, key).Scan(&value))
	return value, err
}

// SetMeta keeps a value in table meta.
func SetMeta(tx *Tx, key string, value []byte) error {
	return tx.Do(sqlSetMeta, key, value)
}

// DeleteMeta removes a value from table meta, if it is there.
func DeleteMeta(tx *Tx, key string) error {
	return tx.Do(`DELETE FROM meta WHERE key = ?`, key)
}

// MetaJSON reads what SetMetaJSON has kept; the zero value if there is none.
func MetaJSON[T any](r Reader, key string) (v T, err error) {
	text, err := Meta(r, key)
	if text != nil {
		err = json.Unmarshal(text, &v)
	}
	return v, err
}

// SetMetaJSON keeps a value in table meta as JSON.
func SetMetaJSON(tx *Tx, key string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return SetMeta(tx, key, text)
}

// MetaNumber reads a number from table meta.
func MetaNumber(r Reader, key string) (n int64, found bool, err error) {
	b, err := Scalar[[]byte](r, `SELECT value FROM meta WHERE key = ?`, key)
	if err != nil {
		return 0, false, NoRowIsZero(err)
	}
	if n, err = strconv.ParseInt(string(b), 10, 64); err != nil || n < 0 {
		return 0, false, fault.Wrap(fault.Corrupt, fmt.Errorf("%s in meta is %q", key, b), "%s", codeMessage(fault.Corrupt))
	}
	return n, true, nil
}

// SetMetaNumber keeps a number in table meta.
func SetMetaNumber(tx *Tx, key string, n int64) error {
	return SetMeta(tx, key, strconv.AppendInt(nil, n, 10))
}
