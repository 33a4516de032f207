package cli

import "encoding/json"

// Record is a row of the server: the fields this client knows, and the bytes it came in. --json passes the bytes on, so a
// field that a newer server adds reaches scripts through an older client.
type Record[T any] struct {
	V   T
	Raw json.RawMessage
}

// Values are the fields of rows.
func Values[T any](rows []Record[T]) []T {
	out := make([]T, 0, len(rows))
	for _, r := range rows {
		out = append(out, r.V)
	}
	return out
}

func (r *Record[T]) UnmarshalJSON(data []byte) error {
	r.Raw = append(json.RawMessage(nil), data...)
	return json.Unmarshal(data, &r.V)
}

func (r Record[T]) MarshalJSON() ([]byte, error) {
	if len(r.Raw) == 0 {
		return []byte("null"), nil
	}
	return r.Raw, nil
}
