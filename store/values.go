package store

import (
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/fault"
)

// OrNull binds the zero value as NULL.
func OrNull[T int64 | string](v T) any {
	var zero T
	if v == zero {
		return nil
	}
	return v
}

// BytesOrNull binds no bytes as NULL.
func BytesOrNull(b []byte) any {
	if len(b) == 0 {
		return nil
	}
	return b
}

// IDOrNull binds uuid.Nil as NULL.
func IDOrNull(id uuid.UUID) uuid.NullUUID { return uuid.NullUUID{UUID: id, Valid: id != uuid.Nil} }

// TimeOrNil is nil for the zero time, which a NULL is scanned to.
func TimeOrNil(t time.Time) *time.Time {
	if t.IsZero() {
		return nil
	}
	return &t
}

// TimeOrNull is the zero time, which is bound as NULL, for nil.
func TimeOrNull(t *time.Time) time.Time {
	if t == nil {
		return time.Time{}
	}
	return *t
}

// JSONText encodes a value for a JSON column.
func JSONText(v any) (string, error) {
	b, err := json.Marshal(v)
	if err != nil {
		return "", fault.Wrap(fault.Internal, err, "encode a JSON column")
	}
	return string(b), nil
}

// JSONOrNull is JSONText, or NULL.
func JSONOrNull(v any, null bool) (*string, error) {
	if null {
		return nil, nil
	}
	s, err := JSONText(v)
	return &s, err
}

// FromJSON decodes a JSON column that JSONText wrote.
func FromJSON(text string, into any) error {
	if err := json.Unmarshal([]byte(text), into); err != nil {
		return fault.Wrap(fault.Internal, err, "decode a JSON column")
	}
	return nil
}

// JSON is a JSON column as a destination of Scan, for which v must be a pointer, or as an argument.
func JSON(v any) JSONColumn { return JSONColumn{v} }

// JSONColumn is what JSON returns.
type JSONColumn struct{ v any }

// Value implements driver.Valuer.
func (c JSONColumn) Value() (driver.Value, error) { return JSONText(c.v) }

// Scan implements sql.Scanner.
func (c JSONColumn) Scan(src any) error {
	var text sql.NullString
	if err := text.Scan(src); err != nil {
		return err
	}
	return FromJSON(text.String, c.v)
}
