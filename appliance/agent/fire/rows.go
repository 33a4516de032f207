package fire

import (
	"time"
)

// Declared is what an operator declared of an agent's engines.
type Declared struct {
	AgentNo int64
	Engine  string
	By      string
	At      time.Time
}

// Buffer sums up the buffered fires of one project and engine, or of one schedule.
type Buffer struct {
	Group
	Fires  int
	Oldest time.Time // earliest scheduled_for
	Expiry time.Time // earliest expires_at
}
