package backups

import (
	holds "signalbox/appliance/held"
	"signalbox/store"
)

// HeldWork fails the restores that a restored database has as open. They may have ended long ago, and would then replace all later work.
// Nothing is listed as held, since a user can try a failed restore again, or undo it.
func (s *Service) HeldWork() holds.Source { return openRestores{} }

type openRestores struct{}

func (openRestores) Hold(tx *store.Tx) error {
	all, err := loadOpenRestores(tx)
	for i := 0; i < len(all) && err == nil; i++ {
		r := all[i]
		for _, p := range r.Parts {
			p.Reached = r.State // so that an undo cannot be started as a restore
		}
		r.State, r.Error = steps[r.State].failed, "the server's database was restored, so it may have ended already; check the files before you try it again"
		err = putRestore(tx, r)
	}
	return err
}

func (openRestores) Held(store.Reader) ([]holds.Item, error) { return nil, nil }

func (openRestores) Decide(*store.Tx, holds.Item, holds.Decision) error { return holds.ErrGone }
