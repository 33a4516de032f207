package offsite

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"

	"signalbox/transport/s3"
)

// deletedHistories is how many of them are read, the last deleted first. Every upload deletes one, and a revision is deleted
// before the one that replaces it, so the cut makes no outdated revision look current.
const deletedHistories = 64

// oldVersions is what a versioned bucket keeps of deleted and overwritten objects.
type oldVersions struct {
	bucket *s3.Bucket
	say    func(format string, args ...any)
	warned sync.Once

	mu    sync.Mutex
	byDir map[string]map[string][]s3.Version // then by name below the folder
	used  map[string]bool
}

// ReadOldVersions makes a new Store fall back on old versions. It is for a recovery: a server must not count on what a lifecycle
// rule is about to remove.
func (s *Store) ReadOldVersions(say func(format string, args ...any)) {
	if bucket, ok := s.bucket.(*s3.Bucket); ok {
		s.old = &oldVersions{bucket: bucket, say: say, byDir: map[string]map[string][]s3.Version{}, used: map[string]bool{}}
	}
}

// warn does not end the recovery, since most need no old version.
func (o *oldVersions) warn(err error) {
	o.warned.Do(func() { o.say("warning: deleted or overwritten backups cannot be looked for: %v", err) })
}

func (s *Store) versionsIn(ctx context.Context, dir string) map[string][]s3.Version {
	if s.old == nil {
		return nil
	}
	s.old.mu.Lock()
	defer s.old.mu.Unlock()
	if known, ok := s.old.byDir[dir]; ok {
		return known
	}
	all, err := s.old.bucket.Versions(ctx, s.folder+dir)
	if err != nil {
		s.old.warn(err)
	}
	byName := map[string][]s3.Version{}
	for _, v := range all {
		if name, ok := s.ownName(v.Name, dir); ok {
			byName[name] = append(byName[name], v)
		}
	}
	s.old.byDir[dir] = byName
	return byName
}

// getOld returns the newest version that is authentic.
func (s *Store) getOld(ctx context.Context, name string) ([]byte, error) {
	for _, v := range s.versionsIn(ctx, path.Dir(name)+"/")[name] {
		sealed, err := s.old.bucket.GetVersion(ctx, v)
		if errors.Is(err, s3.ErrDenied) {
			s.old.warn(err)
			break
		}
		if err != nil && !errors.Is(err, s3.ErrNotFound) {
			return nil, err
		}
		content, err := s.unseal(name, sealed)
		if !errors.Is(err, ErrDamaged) {
			s.old.mu.Lock()
			s.old.used[name] = true
			s.old.mu.Unlock()
			return content, err
		}
	}
	return nil, s.damaged(name)
}

// deletedIn returns the last deleted first.
func (s *Store) deletedIn(ctx context.Context, dir string) (names []string) {
	versions := s.versionsIn(ctx, dir)
	for name, all := range versions {
		if !all[0].Deleted.IsZero() {
			names = append(names, name)
		}
	}
	slices.SortFunc(names, func(a, b string) int { return versions[b][0].Deleted.Compare(versions[a][0].Deleted) })
	return names
}

// listOwners includes deleted claims, which a new one must outrank: their servers would write them again.
func (s *Store) listOwners(ctx context.Context) (listing, error) {
	names, err := s.list(ctx, dirOwners)
	if err != nil {
		return nil, err
	}
	claims := listing(s.deletedIn(ctx, dirOwners)).claims()
	histories := s.deletedIn(ctx, dirHistories)
	names = slices.Concat(names, claims, histories[:min(len(histories), deletedHistories)])
	slices.Sort(names)
	return slices.Compact(names), nil
}

// deletedBackups leaves out those that were pruned, which their histories no longer name.
func (s *Store) deletedBackups(ctx context.Context, histories []History) (all []Backup, err error) {
	names := slices.DeleteFunc(s.deletedIn(ctx, dirManifests), func(name string) bool {
		id := strings.TrimPrefix(name, dirManifests)
		return len(histories) > 0 && !slices.ContainsFunc(histories, func(h History) bool { return h.HasBackup(id) })
	})
	err = s.readManifests(ctx, names, func(m manifest) {
		if m.Problem == "" {
			all = append(all, m.Backup)
		}
	})
	return all, err
}

// NeededOldVersions reports whether what was fetched of a backup, or any attachment, came from old versions.
func (s *Store) NeededOldVersions(id string) bool {
	if s.old == nil {
		return false
	}
	s.old.mu.Lock()
	defer s.old.mu.Unlock()
	for name := range s.old.used {
		if name == dirManifests+id || path.Dir(name) == dirDatabases+id || strings.HasPrefix(name, dirAttachments) {
			return true
		}
	}
	return false
}

// announce says if the backup that was fetched needed old versions.
func (o *oldVersions) announce(m manifest) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.used[dirManifests+m.ID] || slices.ContainsFunc(m.Parts, func(name string) bool { return o.used[name] }) {
		o.say("warning: the backup %s was deleted or overwritten in the bucket, and was read from old versions", m.ID)
	}
}
