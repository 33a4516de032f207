package offsite

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"signalbox/appliance/ops/backup"
)

// SendOptions may all be left out.
type SendOptions struct {
	ID      string                      // keeps apart the backups that two servers made in the same second
	Recheck bool                        // read back what the bucket has already, and replace what is damaged
	Guard   func(context.Context) error // can refuse the backup just before it comes to exist
	Skipped func(error)                 // is told of attachments that are damaged or missing on this machine, and so left out
}

// idLayout is how the ID of a backup begins.
const idLayout = "20060102T150405Z-"

func (s *Store) idOf(f backup.File, server string) string {
	return f.At.UTC().Format(idLayout) + s.blind("server", []byte(server))[:8]
}

// Send uploads what the bucket lacks of a backup, and then its manifest. Repeat it to resume. A database that has changed
// since it was made is backup.ErrDamaged, and gets no manifest.
func (s *Store) Send(ctx context.Context, f backup.File, o SendOptions) (Backup, error) {
	db, err := os.Open(f.Path) // stays readable if the backup is pruned during a slow upload
	if err != nil {
		return Backup{}, err
	}
	defer db.Close()
	sums, err := backup.ReadChecksums(f.Path)
	if err != nil {
		return Backup{}, err
	}
	if o.Skipped == nil {
		o.Skipped = func(error) {}
	}
	u := upload{store: s, o: o, buffer: make([]byte, partSize)}
	u.Backup = Backup{ID: cmp.Or(o.ID, s.idOf(f, "")), Name: filepath.Base(f.Path), At: f.At.UTC(), Epoch: f.Epoch}
	if u.present, err = s.list(ctx, dirAttachments, dirDatabases+u.ID+"/"); err != nil {
		return Backup{}, err
	}
	media := backup.AttachmentDir(f.Path)
	err = f.EachAttachment(ctx, func(name string, size int64) error {
		delete(sums.Attachments, name)
		return u.attachment(ctx, media, attachment{name, size})
	})
	if err != nil {
		return Backup{}, err
	}
	for name := range sums.Attachments {
		o.Skipped(fmt.Errorf("the attachment %s is missing", name))
	}
	sent := sha256.New()
	if err := u.database(ctx, io.TeeReader(db, sent)); err != nil {
		return Backup{}, err
	}
	if err := sums.Compare(hex.EncodeToString(sent.Sum(nil))); err != nil {
		return Backup{}, fmt.Errorf("%s: %w", f.Path, err)
	}
	if o.Guard != nil {
		if err := o.Guard(ctx); err != nil {
			return Backup{}, err
		}
	}
	return u.Backup, s.putJSON(ctx, dirManifests+u.ID, u.manifest)
}

type upload struct {
	manifest
	store   *Store
	o       SendOptions
	present listing
	buffer  []byte
}

func (u *upload) attachment(ctx context.Context, media string, a attachment) error {
	parts, path := u.store.partsOf(a), filepath.Join(media, a.Name)
	// A file that was cut short has fewer parts. To name only those would let pruning remove the others.
	longer := u.store.partsOf(attachment{a.Name, a.Size + partSize})
	isCut := a.Size == 0 || u.present.has(longer[len(parts)])
	complete := !isCut && !slices.ContainsFunc(parts, func(name string) bool { return !u.present.has(name) })
	if !complete || u.o.Recheck {
		// Damaged content under a good name would be taken for sent by every later backup.
		if damage := backup.CheckAttachment(path); damage == nil {
			if err := u.file(ctx, path, parts); err != nil {
				return err
			}
		} else if !complete {
			u.o.Skipped(damage)
			return nil
		}
	}
	u.Files, u.Attachments, u.AttachmentBytes = append(u.Files, a), u.Attachments+1, u.AttachmentBytes+a.Size
	return nil
}

func (u *upload) file(ctx context.Context, path string, parts []string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	for _, name := range parts {
		content, err := u.read(f)
		if err != nil {
			return err
		}
		if err := u.part(ctx, name, content); err != nil {
			return err
		}
	}
	return nil
}

func (u *upload) database(ctx context.Context, db io.Reader) error {
	dir := dirDatabases + u.ID + "/"
	for {
		content, err := u.read(db)
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return err
		}
		name := dir + u.store.blind(fmt.Sprint(dir, u.Size), content)
		if err := u.part(ctx, name, content); err != nil {
			return err
		}
		u.Parts, u.Size = append(u.Parts, name), u.Size+int64(len(content))
	}
	// Older backups are pruned on the strength of this one, and its first parts may be hours old.
	arrived, err := u.store.list(ctx, dir)
	if i := slices.IndexFunc(u.Parts, func(name string) bool { return !arrived.has(name) }); err == nil && i >= 0 {
		return u.store.damaged(u.Parts[i])
	}
	return err
}

// read returns the next part, or io.EOF.
func (u *upload) read(r io.Reader) ([]byte, error) {
	n, err := io.ReadFull(r, u.buffer)
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = nil
	}
	return u.buffer[:n], err
}

func (u *upload) part(ctx context.Context, name string, content []byte) error {
	if u.present.has(name) {
		if !u.o.Recheck {
			return ctx.Err()
		}
		if _, err := u.store.get(ctx, name); !errors.Is(err, ErrDamaged) {
			return err
		}
	}
	return u.store.put(ctx, name, content)
}
