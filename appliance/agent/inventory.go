package agent

import (
	"context"
	"maps"
	"slices"

	"signalbox/store"
)

// Inventory is what a process offers in its hello, or what all connected processes of an agent offer together.
type Inventory struct {
	Engines, Schedulers []string
	Capabilities        map[string][]string
}

// With returns what i and other offer together. It changes neither.
func (i Inventory) With(other Inventory) Inventory {
	capabilities := map[string][]string{}
	maps.Copy(capabilities, i.Capabilities)
	for adapter, tokens := range other.Capabilities {
		capabilities[adapter] = union(capabilities[adapter], tokens)
	}
	return Inventory{union(i.Engines, other.Engines), union(i.Schedulers, other.Schedulers), capabilities}
}

func union(a, b []string) []string {
	known := make(map[string]bool, len(a))
	for _, s := range a {
		known[s] = true
	}
	out := append([]string{}, a...)
	for _, s := range b {
		if !known[s] {
			out = append(out, s)
		}
	}
	return out
}

func (i Inventory) equal(other Inventory) bool {
	return slices.Equal(i.Engines, other.Engines) && slices.Equal(i.Schedulers, other.Schedulers) &&
		maps.EqualFunc(i.Capabilities, other.Capabilities, slices.Equal)
}

// SyncInventory stores what the agent's connections offer, after one has come or gone. Without a connection, the stored inventory
// stays. It compares again after each write, because other connections come and go meanwhile.
func (d *Directory) SyncInventory(ctx context.Context, p Peer, connected func() (Inventory, bool)) error {
	a, err := store.Get(ctx, d.st, func(tx store.Reader) (Agent, error) { return AgentByID(tx, p.ProjectNo, p.AgentID) })
	for stored := (Inventory{a.EngineAdapters, a.SchedulerAdapters, a.Capabilities}); err == nil; {
		live, ok := connected()
		if !ok || live.equal(stored) {
			break
		}
		stored = live
		err = d.st.Update(ctx, "agent inventory", func(tx *store.Tx) error {
			tx.Hint(func() { d.hub.Wake(AgentsOnline{}) })
			return setInventory(tx, p.AgentNo, live)
		})
	}
	return err
}
