package task

import (
	"time"

	"signalbox/appliance/kit/input"
)

// ParseTime reads an ISO 8601 time of an event (agents D.4). Without an offset it is UTC. A fraction beyond microseconds is cut.
func ParseTime(s string) (time.Time, bool) {
	t, err := input.Time(s)
	return t.Truncate(time.Microsecond), err == nil
}
