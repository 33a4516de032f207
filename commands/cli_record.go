package commands

import (
	"encoding/json"
)

// record is a row of the server: the fields this client knows, and the bytes it came in. --json passes the bytes on, so a
// field that a newer server adds reaches scripts through an older client.
type record[T any] struct {
	V   T
	raw json.RawMessage
}

// values are the fields of rows.
func values[T any](rows []record[T]) []T {
	out := make([]T, 0, len(rows))
	for _, r := range rows {
		out = append(out, r.V)
	}
	return out
}

func (r *record[T]) UnmarshalJSON(data []byte) error {
	r.raw = append(json.RawMessage(nil), data...)
	return json.Unmarshal(data, &r.V)
}

func (r record[T]) MarshalJSON() ([]byte, error) {
	if len(r.raw) == 0 {
		return []byte("null"), nil
	}
	return r.raw, nil
}
