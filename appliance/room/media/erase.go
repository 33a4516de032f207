package media

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"signalbox/appliance/kit/fsync"
	"signalbox/appliance/room"
	"signalbox/store"
)

// Detach removes the rows of a deleted message's files, except those that another message names. It returns the contents that no row
// has any more, for Erase, and counts those that stay.
func Detach(tx *store.Tx, it room.Item) (unused [][32]byte, kept int, err error) {
	files, err := it.Files()
	if err != nil || it.Attachments == nil {
		return nil, 0, err
	}
	if err := deleteAttachments(tx, it.No); err != nil {
		return nil, 0, err
	}
	return release(tx, it, files)
}

// DetachFile is Detach for one file of a message that stays.
func DetachFile(tx *store.Tx, it room.Item, f room.Attachment) (unused [][32]byte, err error) {
	if err := deleteAttachment(tx, it.No, f.Media); err != nil {
		return nil, err
	}
	unused, _, err = release(tx, it, []room.Attachment{f})
	return unused, err
}

func release(tx *store.Tx, it room.Item, files []room.Attachment) (unused [][32]byte, kept int, err error) {
	contents := map[[32]byte]bool{}
	for _, f := range files {
		rec, err := findRecord(tx, it.RoomNo, f.Media)
		if err == nil {
			contents[rec.Digest] = true
			err = deleteUnlessNamed(tx, rec)
		}
		if err := store.NoRowIsZero(err); err != nil {
			return nil, 0, err
		}
	}
	for digest := range contents {
		has, err := hasContent(tx, digest)
		if err != nil {
			return nil, 0, err
		}
		if has {
			continue
		}
		if err := deleteOrphan(tx, digest); err != nil { // Erase removes the file, and its digest must not outlive it
			return nil, 0, err
		}
		unused = append(unused, digest)
	}
	return unused, len(contents) - len(unused), nil
}

// Erase removes the file of a content at once and durably, unless it was uploaded again.
func (m *Media) Erase(ctx context.Context, digest [32]byte) error {
	m.placing.Lock()
	defer m.placing.Unlock()
	has, err := store.Get(ctx, m.st, func(tx store.Reader) (bool, error) { return hasContent(tx, digest) })
	if err != nil || has {
		return err
	}
	_ = os.Remove(m.mark(digest))
	// An earlier attempt may have removed the file and died before the sync.
	if err = os.Remove(m.path(digest)); err == nil || errors.Is(err, fs.ErrNotExist) {
		err = fsync.Path(filepath.Dir(m.path(digest)))
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("media: remove a file: %w", err)
	}
	return m.recount(ctx)
}
