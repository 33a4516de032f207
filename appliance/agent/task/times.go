package task

import (
	"time"

	"signalbox/appliance/kit/rawjson"
)

// AtTime is " at " and the time, or "" for nil.
func AtTime(t *time.Time) string {
	if t == nil {
		return ""
	}
	return " at " + rawjson.FormatTime(*t)
}
