package offsite

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/ops/backup"
)

// prune runs only when every upload is finished, because it takes parts without a manifest for leftovers.
func (u *Uploader) prune(ctx context.Context, p plan) error {
	if u.o.Pruning.Paused() {
		return nil
	}
	if expired := u.expired(p); len(expired) > 0 {
		if err := u.remove(ctx, expired); err != nil {
			return err
		}
		if err := u.refresh(ctx); err != nil {
			return err
		}
		gone := func(id string) bool { return slices.Contains(expired, dirManifests+id) }
		u.own.amend(func(h *History) {
			h.Uploads = slices.DeleteFunc(slices.Clone(h.Uploads), gone)
			h.Inherited = slices.DeleteFunc(slices.Clone(h.Inherited), gone)
		})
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

// expired returns manifests by the rule for local backups. None go while the restore test fails, nor does the last one that passed.
func (u *Uploader) expired(p plan) (names []string) {
	s := u.own.state.get()
	var made backup.File
	var others []backup.File
	for _, b := range s.Backups {
		keptForGood := slices.ContainsFunc(p.local, func(f backup.File) bool { return nameOf(f) == b.Name && !f.Scheduled() })
		switch f := (backup.File{Path: b.ID, At: b.At, Mark: backup.Mark{Epoch: b.Epoch, Owner: s.KeyID}}); {
		case !f.Scheduled() || keptForGood:
		case b.ID == s.History.UploadOf(p.newest.At):
			made = f
		default:
			others = append(others, f)
		}
	}
	if made.Path == "" || s.Test.FailedID != "" {
		return nil
	}
	// Another server's backup must not take the place of this one's as the last of a day.
	own := slices.DeleteFunc(slices.Clone(others), func(f backup.File) bool { return !s.History.HasBackup(f.Path) })
	foreign := slices.DeleteFunc(u.o.Keep.Expired(made, others), func(f backup.File) bool {
		return s.History.HasBackup(f.Path) || s.endsAHistory(f.Path)
	})
	for _, f := range append(u.o.Keep.Expired(made, own), foreign...) {
		if f.Path != s.Test.PassedID {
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
		if err := u.own.check(ctx); err != nil {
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
