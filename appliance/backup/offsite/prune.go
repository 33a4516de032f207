package offsite

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/backup"
)

// prune runs only when every upload is finished, because it takes parts without a manifest for leftovers.
func (u *Uploader) prune(ctx context.Context, p plan) error {
	if expired := u.expired(p); len(expired) > 0 {
		if err := u.remove(ctx, expired); err != nil {
			return err
		}
		if err := u.refresh(ctx); err != nil {
			return err
		}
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
		case b.ID == u.own.store.idOf(p.newest, s.Claim.ID):
			made = f
		default:
			others = append(others, f)
		}
	}
	if made.Path == "" || s.Test.FailedID != "" {
		return nil
	}
	for _, f := range u.o.Keep.Expired(made, others) {
		if f.Path != s.Test.PassedID {
			names = append(names, dirManifests+f.Path)
		}
	}
	return names
}

// remove checks the owner after the names were listed, so none of them was written by a new one.
func (u *Uploader) remove(ctx context.Context, names []string) error {
	for batch := range slices.Chunk(names, 100) {
		if err := u.own.check(ctx); err != nil {
			return err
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
