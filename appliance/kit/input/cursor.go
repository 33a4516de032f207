package input

import (
	"strconv"

	"signalbox/appliance/kit/fault"
)

// NumericCursor describes a page cursor that is a row's position in decimal.
type NumericCursor struct {
	Min     int64  // the lowest position
	Invalid string // the error message, which is part of a route's contract
}

// Parse returns the position in a cursor, or start for an empty one.
func (c NumericCursor) Parse(cursor string, start int64) (int64, error) {
	if cursor == "" {
		return start, nil
	}
	n, err := strconv.ParseInt(cursor, 10, 64)
	if err != nil || n < c.Min {
		return 0, fault.Field("cursor", "%s", c.Invalid)
	}
	return n, nil
}
