package offsite

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/ops/backup"
)

// prune runs only when every upload is finished, because it takes parts without a manifest for leftovers.
func (u *Uploader) prune(ctx context.Context, p plan) error {
	if u.o.Pruning.RotationPaused() {
		return nil
	}
	if err := u.removeExpired(ctx, p); err != nil {
		return err
	}
	unused, problem, err := u.own.store.unused(ctx)
	if err == nil {
		err = u.remove(ctx, unused)
	}
	if err == nil && problem != "" {
		return fmt.Errorf("%s: delete it in the bucket", problem)
	}
	return err
}

func (u *Uploader) removeExpired(ctx context.Context, p plan) error {
	expired := u.expired(p)
	if len(expired) == 0 {
		return nil
	}
	gone := func(id string) bool { return slices.Contains(expired, dirManifests+id) }
	// This is saved first, or they would be taken for lost after a crash.
	u.own.update(func(s *state) { s.Expected = slices.DeleteFunc(slices.Clone(s.Expected), gone) })
	if err := u.remove(ctx, expired); err != nil {
		return err
	}
	if err := u.refresh(ctx); err != nil {
		return err
	}
	u.own.amend(func(h *History) {
		h.Uploads = slices.DeleteFunc(slices.Clone(h.Uploads), gone)
		h.Inherited = slices.DeleteFunc(slices.Clone(h.Inherited), gone)
	})
	return nil
}

// expired returns manifests by the rule for local backups, counting the newest of those even if it has yet to arrive. None go
// while the restore test fails or is awaited, nor do the last one that passed and the newest that is intact.
func (u *Uploader) expired(p plan) (names []string) {
	s := u.own.state.get()
	lastGood := s.newest()
	if p.newest.Path == "" || lastGood.ID == "" || s.Test.FailedID != "" || s.Test.Doubt {
		return nil
	}
	made := backup.File{At: p.newest.At, Mark: backup.Mark{Epoch: p.newest.Epoch, Owner: s.KeyID}}
	var others []backup.File
	for _, b := range s.Backups {
		keptForGood := slices.ContainsFunc(p.local, func(f backup.File) bool { return nameOf(f) == b.Name && !f.Scheduled() })
		f := backup.File{Path: b.ID, At: b.At, Mark: backup.Mark{Epoch: b.Epoch, Owner: s.KeyID}, Abandoned: s.isAbandoned(b)}
		if f.Scheduled() && !keptForGood && b.ID != s.History.UploadOf(made.At) {
			others = append(others, f)
		}
	}
	// Neither another server's backup nor an incomplete one may take the place of a good one as the last of a day.
	good := func(f backup.File) bool {
		return s.History.HasBackup(f.Path) && backupByID(s.Backups, f.Path).Problem == ""
	}
	own := slices.DeleteFunc(slices.Clone(others), func(f backup.File) bool { return !good(f) })
	rest := slices.DeleteFunc(u.o.Keep.Expired(made, others), func(f backup.File) bool { return good(f) || s.endsAHistory(f.Path) })
	for _, f := range append(u.o.Keep.Expired(made, own), rest...) {
		if f.Path != s.Test.PassedID && f.Path != lastGood.ID {
			names = append(names, dirManifests+f.Path)
		}
	}
	return names
}

// endsAHistory reports whether the backup is another server's newest. That stays, in case the wrong server has taken over.
func (s state) endsAHistory(id string) bool {
	return slices.ContainsFunc(append(slices.Clip(s.Others), History{Uploads: s.History.Disowned}), func(h History) bool {
		i := slices.IndexFunc(s.Backups, func(b Backup) bool { return h.HasBackup(b.ID) })
		return i >= 0 && s.Backups[i].ID == id
	})
}

// remove checks the owner after the names were listed, so none of them was written by a new one or by a clone.
func (u *Uploader) remove(ctx context.Context, names []string) error {
	for batch := range slices.Chunk(names, 100) {
		if err := u.own.check(ctx); err != nil && !errors.Is(err, errOwnerWithoutRoom) {
			return err
		}
		if u.own.Cloned() {
			return errCloned
		}
		for _, name := range batch {
			if err := u.own.store.bucket.Remove(ctx, u.own.store.folder+name); err != nil {
				return err
			}
		}
	}
	return nil
}

// unused lists the parts that no manifest names. One with a problem may yet be put right, so all that it might name stays.
func (s *Store) unused(ctx context.Context) (names []string, problem string, err error) {
	if names, err = s.list(ctx, dirAttachments, dirDatabases); err != nil {
		return nil, "", err
	}
	used := map[string]bool{}
	err = s.eachManifest(ctx, func(m manifest) {
		if used[dirDatabases+m.ID] = true; m.Problem != "" {
			problem = m.Problem
		}
		for _, a := range m.Files {
			for _, name := range s.partsOf(a) {
				used[name] = true
			}
		}
	})
	if err != nil {
		return nil, "", err
	}
	return slices.DeleteFunc(names, func(name string) bool {
		return used[name] || used[path.Dir(name)] || problem != "" && strings.HasPrefix(name, dirAttachments)
	}), problem, nil
}
