package media

import (
	"context"
	"fmt"
	"os"
	"time"

	"signalbox/store"
)

// unknownAge is how long a file stays after the sweep has found that the database knows nothing of it. It may belong to the
// database that a restore or a rollback has replaced, and whoever goes back to that one needs it.
const unknownAge = 30 * 24 * time.Hour

// removeOrphan removes a file whose last row was deleted, or that has been unknown for unknownAge.
func (m *Media) removeOrphan(ctx context.Context, digest [32]byte, done *Swept) error {
	m.placing.Lock()
	defer m.placing.Unlock()
	path := m.path(digest)
	info, err := os.Stat(path)
	if err != nil || m.o.Clock.Now().Sub(info.ModTime()) < fileGrace { // gone, or wanted again just now
		return nil
	}
	var known, due bool
	err = m.st.View(ctx, func(tx store.Reader) (err error) {
		if known, err = hasContent(tx, digest); err != nil || known {
			return err
		}
		known, due, err = selectOrphan(tx, digest)
		return err
	})
	switch {
	case err != nil:
		return err
	case !known:
		return m.st.Update(ctx, "media_sweep", func(tx *store.Tx) error { return insertOrphan(tx, digest, tx.Now().Add(unknownAge)) })
	case !due:
		return nil
	}
	if err := os.Remove(path); err != nil {
		return fmt.Errorf("media: remove a file: %w", err)
	}
	done.Files++
	done.Bytes += info.Size()
	return m.st.Update(ctx, "media_sweep", func(tx *store.Tx) error { return deleteOrphan(tx, digest) })
}

// abandon lets the sweep remove the files of a failed upload, which would otherwise take space beyond the cap for unknownAge.
// If this write fails too, they stay that long.
func (m *Media) abandon(ctx context.Context, digests [][32]byte) {
	_ = m.st.Update(context.WithoutCancel(ctx), "media_discard", func(tx *store.Tx) error {
		for _, digest := range digests {
			if err := insertOrphan(tx, digest, tx.Now()); err != nil {
				return err
			}
		}
		return nil
	})
}
