package commands

import (
	"encoding/json"

	"signalbox/transport/api/shape"
)

// record is a row of the server: the fields this client shows, and the bytes it came in. --json passes the bytes on, so a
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

// minted keeps the bytes of its agent for --json.
type minted struct {
	shape.MintedAgent
	Agent record[shape.Agent] `json:"agent"`
}

// text is the string behind an optional field, "" when absent.
func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
