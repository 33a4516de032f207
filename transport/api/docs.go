package api

import (
	"fmt"
	"strings"

	"signalbox/appliance/agent/command"
)

// issueBody says what the route of an action takes beside the common fields.
func issueBody(spec command.ActionSpec) string {
	var b strings.Builder
	b.WriteString("`agent_id`, `idempotency_key`?, `timeout_seconds`?")
	for _, f := range spec.Fields {
		if f.Kind == command.KindNull {
			continue
		}
		b.WriteString(", `" + f.Name + "`")
		if !f.Required {
			b.WriteString("?")
		}
		if spec.Route == poolResizeRoute && f.Name == "delta" {
			b.WriteString(" −100..100, not 0")
		} else {
			b.WriteString(bounds(f))
		}
	}
	return b.String()
}

// poolResizeRoute is the one route with two actions, by the sign of its delta.
const poolResizeRoute = "pool-resize"

func bounds(f command.ActionField) string {
	switch {
	case f.Kind == command.KindString && f.Max > 0, f.Kind == command.KindInt && f.Max > 0 && f.Max < 1<<40:
		return fmt.Sprintf(" %d..%d", f.Min, f.Max)
	}
	return ""
}
