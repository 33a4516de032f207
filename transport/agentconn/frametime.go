package agentconn

import (
	"time"

	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/date"
)

// frameTime signs and checks frames. Agents may share the machine's wrong clock, but never the server's estimate of the date.
func frameTime(c clock.Clock) time.Time { return date.Machine(c).Now() }
