package operation

import (
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
)

// instant reads an argument that is a time (rooms H.5): ISO 8601, UTC when it says no offset; the time of day, or its seconds,
// may be left out. nil when it was not given.
func (r *request) instant(name string) (*time.Time, error) {
	s, ok := value[string](r, name)
	if !ok {
		return nil, nil
	}
	t, err := input.Time(s)
	if err != nil {
		return nil, fault.Field(name, "must be a time in ISO 8601, such as 2026-01-31T09:30:00Z; %.80q is none", s)
	}
	return &t, nil
}
