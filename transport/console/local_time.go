package console

import (
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/transport/api/shape"
)

// zoneCookie is set by the script that shows times. Without scripts, pages show UTC.
const zoneCookie = "signalbox_zone"

// zone is the one in which the visitor sees times.
func (v *visit) zone() *time.Location {
	if c, err := v.Cookie(zoneCookie); err == nil {
		if zone, err := input.Zone(c.Value); err == nil {
			return zone
		}
	}
	return time.UTC
}

// localTime is for a text or a field, which cannot hold a <time> element.
func (v *visit) localTime(t shape.Time) string {
	return t.Std().In(v.zone()).Format("2 Jan 2006, 15:04:05 MST")
}

// exactTime is a time for an address; "" for nil.
func exactTime(x any) string {
	if t := timeOf(x); !t.IsZero() {
		return t.Format(time.RFC3339Nano)
	}
	return ""
}

// asOf reads the field as_of, which may be empty.
func (v *visit) asOf() (shape.Timestamp, error) {
	if v.value("as_of") == "" {
		return "", nil
	}
	at, err := input.AsOfNear(v.value("as_of"), v.c.Clock.Now().In(v.zone()))
	if err != nil {
		return "", fault.Field("as_of", "must be yesterday, a date such as 2026-06-01, or a time such as 2026-06-01 14:30")
	}
	return shape.At(at), nil
}

// typedAsOf is that field as it was typed. A time with an offset, as links have it, is shown in the visitor's zone.
func (v *visit) typedAsOf() string {
	if t, hasOffset, _ := input.WallTime(v.value("as_of")); hasOffset {
		return t.In(v.zone()).Format("2 Jan 2006, 15:04:05.999999999 MST")
	}
	return v.value("as_of")
}
