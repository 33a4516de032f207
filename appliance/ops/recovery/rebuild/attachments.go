package rebuild

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"
	"strings"

	"signalbox/appliance/ops/backup"
	"signalbox/appliance/server"
	"signalbox/store"
)

// spares is a backup without a database. It holds the attachments that came from other backups than the chosen one.
func (r *run) spares() string { return filepath.Join(r.work, "spares.db") }

// mayLink reports whether the attachments of a backup can be taken as hard links. A server may still share those files, and must
// lose them neither to a rehearsal nor to a change of their owner to root.
func (r *run) mayLink(backupPath string) bool {
	return strings.HasPrefix(backupPath, r.DataDir+"/") || !r.Rehearse && r.UID != 0
}

// completeAttachments checks the attachments of the database in file, looks in the backups for those that are missing or
// damaged, and returns how many it did not find.
func (r *run) completeAttachments(ctx context.Context, file string, backups []Source) (int, error) {
	var missing []string
	err := store.ReadCopy(ctx, file, func(tx store.Reader) error {
		digests, err := selectAttachments(tx)
		for _, d := range digests {
			missing = append(missing, filepath.Join(d[:2], d[2:]))
		}
		return err
	})
	if err != nil {
		return 0, err
	}
	lookIn := func(dir string) (found int) {
		before := len(missing)
		missing = slices.DeleteFunc(missing, func(name string) bool {
			return ctx.Err() == nil && backup.CheckAttachment(filepath.Join(dir, name)) == nil
		})
		return before - len(missing)
	}
	spares := backup.AttachmentDir(r.spares())
	own := backup.File{Path: cmp.Or(r.Source.attachments, file)}
	if !r.mayLink(own.Path) {
		if err := own.CopyAttachments(ctx, missing, spares); err != nil {
			return 0, err
		}
	}
	lookIn(backup.AttachmentDir(own.Path))
	lookIn(r.inData(server.MediaDir))

	bucketDown := false // each further backup would wait for the same timeout
	for _, b := range backups {
		if len(missing) == 0 || ctx.Err() != nil {
			break
		}
		if b.Kind == Offsite && bucketDown {
			continue
		}
		if err := b.fetchNamed(missing, spares); err != nil {
			r.Say("warning: could not take attachments from %s: %v", b.Name, err)
			bucketDown = bucketDown || b.Kind == Offsite && !isUnusable(err)
		}
		found := lookIn(spares)
		r.Source.BorrowedAttachments += found
		if found > 0 {
			r.Say("attachments taken from %s instead: %d", b.Name, found)
		}
	}
	return len(missing), ctx.Err()
}
