// Package shape is the JSON of the REST API's answers: the server fills these structs and the command line reads them.
//
// Names and order of fields are public, and exports take their columns from them. A client may meet an older or a newer
// server, so reading judges nothing: states and kinds are plain strings, and an absent field is its zero value.
package shape

import (
	"bytes"
	"encoding/json"
	"time"

	"signalbox/appliance/kit/rawjson"
)

// Time is an instant on the wire: ISO 8601 in UTC with Z, six fraction digits or none (agents H.1).
type Time time.Time

// MarshalJSON writes the quoted time.
func (t Time) MarshalJSON() ([]byte, error) {
	b := make([]byte, 0, len(`"2026-01-02T03:04:05.678901Z"`))
	b = rawjson.AppendTime(append(b, '"'), time.Time(t))
	return append(b, '"'), nil
}

// UnmarshalJSON reads any time of RFC 3339. Null leaves t as it is.
func (t *Time) UnmarshalJSON(b []byte) error { return (*time.Time)(t).UnmarshalJSON(b) }

// Std is t as the standard library has it.
func (t Time) Std() time.Time { return time.Time(t) }

// Opaque is a value whose form is not the API's own: a policy, a message of the daemon protocol. A client gets its bytes
// unjudged, since a server of another version may know other forms.
type Opaque struct {
	Value any             // what the server writes
	Raw   json.RawMessage // what a client has read
}

// MarshalJSON writes what was read, or else Value. Whether <, > and & are escaped is left to the caller's encoder.
func (o Opaque) MarshalJSON() ([]byte, error) {
	if o.Raw != nil {
		return o.Raw, nil
	}
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false)
	err := enc.Encode(o.Value)
	return buf.Bytes(), err
}

// UnmarshalJSON keeps a copy of b in Raw.
func (o *Opaque) UnmarshalJSON(b []byte) error { return o.Raw.UnmarshalJSON(b) }

// Page is the answer of every paged route (agents H.3).
type Page[T any] struct {
	Items      []T     `json:"items"`
	NextCursor *string `json:"next_cursor"`
	// SearchedBackTo is set on a page that is short although older rows may match. Only a request with partial=true gets one.
	SearchedBackTo *Time `json:"searched_back_to,omitempty"`
}

// Matches is everything that a name or the beginning of an id may mean.
type Matches struct {
	Matches []Named `json:"matches"`
	// Places is set for resources, whose names need not be unique.
	Places map[string]string `json:"places,omitempty" doc:"Of resources, by id: path and category"`
}

// Named names somebody or something.
type Named struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}
