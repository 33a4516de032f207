package agent

import (
	"context"

	"github.com/google/uuid"

	"signalbox/appliance/access"
	"signalbox/store"
)

// ResolveAgents returns the ids of live agents of the project whose name is the text or, when there is none, whose id
// starts with it; at most 10.
func (d *Directory) ResolveAgents(ctx context.Context, projectNo int64, text string) ([]uuid.UUID, error) {
	var out []uuid.UUID
	low, high, isPrefix := access.IDRange(text)
	err := d.st.View(ctx, func(tx store.Reader) (err error) {
		if out, err = agentIDsNamed(tx, projectNo, text); err != nil || len(out) > 0 || !isPrefix {
			return err
		}
		out, err = agentIDsBetween(tx, projectNo, low, high, access.MaxResolved)
		return err
	})
	return out, err
}
