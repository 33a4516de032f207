package media

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

// What one slice of Sweep looks at.
const (
	sweepRows  = 100
	sweepItems = 2000
	shards     = 256
)

// Swept is what one slice of Sweep removed.
type Swept struct {
	Rows, Files int
	Bytes       int64
}

// Sweep does one bounded slice of the upkeep: rows older than a day that no message names, and files without a row
// (see removeOrphan). more tells that the pass over all of them has not ended. Uploads go on meanwhile.
func (m *Media) Sweep(ctx context.Context) (done Swept, more bool, err error) {
	m.sweeping.Lock()
	defer m.sweeping.Unlock()
	if m.shard == 0 {
		m.looked = false
	}
	if !m.looked {
		moreRows, err := m.sweepRows(ctx, &done)
		if err != nil {
			return done, false, err
		}
		m.looked = !moreRows
	}
	if err := m.sweepShard(ctx, &done); err != nil {
		return done, false, err
	}
	m.shard = (m.shard + 1) % shards
	if m.shard == 0 {
		m.placing.Lock()
		err = m.recount(ctx)
		m.placing.Unlock()
	}
	return done, !m.looked || m.shard != 0, err
}

// sweepRows looks at the next rows, each once in the life of the process.
func (m *Media) sweepRows(ctx context.Context, done *Swept) (more bool, err error) {
	var page, suspects []Record
	err = m.st.View(ctx, func(tx store.Reader) error {
		if page, err = selectRecords(tx, m.rows, sweepRows); err != nil {
			return err
		}
		for i, r := range page {
			if tx.Now().Sub(date.Latest(m.o.Clock, r.CreatedAt)) < UnusedAge {
				page = page[:i]
				break
			}
			named, err := namedSoon(tx, r)
			if err != nil {
				return err
			}
			if !named {
				suspects = append(suspects, r)
			}
		}
		return nil
	})
	if err != nil || len(page) == 0 {
		return false, err
	}
	for _, r := range suspects {
		named, err := m.named(ctx, r)
		if err != nil {
			return false, err
		}
		if named {
			continue
		}
		err = m.st.Update(ctx, "media_sweep", func(tx *store.Tx) error { return deleteRecord(tx, r.No) })
		if fault.Is(err, fault.NotFound) { // taken back, or gone with its room
			continue
		}
		if err != nil {
			return false, err
		}
		done.Rows++
	}
	m.rows = page[len(page)-1].No
	return len(page) == sweepRows, nil
}

// named searches the whole room, in pages. Nothing can name the row meanwhile: it is too old (see Attachments).
func (m *Media) named(ctx context.Context, r Record) (found bool, err error) {
	for after, first := int64(0), true; first || after > 0; first = false {
		err = m.st.View(ctx, func(tx store.Reader) error {
			found, after, err = selectNamed(tx, r, after, sweepItems)
			return err
		})
		if err != nil || found {
			return found, err
		}
	}
	return false, nil
}

// sweepShard looks at the files of one directory.
func (m *Media) sweepShard(ctx context.Context, done *Swept) error {
	prefix := fmt.Sprintf("%02x", m.shard)
	dir := filepath.Join(m.o.Dir, prefix)
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("media: read a directory: %w", err)
	}
	for _, e := range entries {
		var digest [32]byte
		raw, err := hex.DecodeString(prefix + e.Name())
		if err != nil || copy(digest[:], raw) != len(digest) || len(raw) != len(digest) {
			continue // not ours
		}
		info, err := e.Info()
		if err != nil || m.o.Clock.Now().Sub(info.ModTime()) < fileGrace {
			continue
		}
		if err := m.removeOrphan(ctx, digest, done); err != nil {
			return err
		}
	}
	return nil
}
