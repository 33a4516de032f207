package command

import (
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/refusal"
)

// WhyRefused says why an agent was turned away lately, and what to do. A wrong token names no agent, so one that is missing for
// no known reason is told of the unknown callers that were refused since it was last seen.
func WhyRefused(book *refusal.Book, id uuid.UUID, name string, lastSeen *time.Time, sessions []SessionInfo) []string {
	own := book.Explain(id, name)
	present := slices.ContainsFunc(sessions, func(s SessionInfo) bool { return s.Transport == agent.WebSocket || s.Polling })
	if len(own) > 0 || present || id == uuid.Nil {
		return own
	}
	return book.ExplainUnknown(name, lastSeen)
}
