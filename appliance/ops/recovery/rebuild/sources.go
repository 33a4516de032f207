package rebuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/ops/backup"
	"signalbox/appliance/ops/backup/offsite"
	"signalbox/appliance/ops/recovery"
	"signalbox/appliance/ops/recovery/litestream"
	"signalbox/appliance/server"
	"signalbox/store"
)

// The kinds of Source.
const (
	Directory  = "directory"
	Offsite    = "offsite"
	Litestream = "litestream"
)

// Source is a copy of the database.
type Source struct {
	Kind, Name string
	At         time.Time // what came later is not in it
	// MissingAttachments counts, for the chosen copy, those that were found intact nowhere.
	MissingAttachments int
	// BorrowedAttachments counts those that it lacks itself, and that other backups had.
	BorrowedAttachments int
	// OldVersions says that some of the chosen copy is left only as old versions in the bucket.
	OldVersions bool

	backupID   string    // in the bucket
	generation int       // of a replica
	since      time.Time // of a replica: its oldest file
	mark       string    // of a scheduled backup in a directory: the server that made it

	abandonedBy *backup.Restore
	// asOf returns an earlier state of a replica, whose At is zero if there is none.
	asOf func(time.Time) (Source, error)

	// Both return the path of a database file, with its attachments beside it. The second leaves the file itself out.
	fetch, fetchAttachments func(dir string) (string, error)
	attachments             string // of a replica: what fetchAttachments of the last backup returned
	// fetchNamed puts those of the named attachments that a backup has intact into the directory media.
	fetchNamed func(names []string, media string) error
}

// unusable is a fault of one copy. Any other error ends the recovery: an outage is no reason to lose another day.
type unusable struct{ error }

func isUnusable(err error) bool {
	_, ok := errors.AsType[unusable](err)
	return ok || errors.Is(err, offsite.ErrDamaged)
}

func (r *run) fetchSelected(ctx context.Context) (string, error) {
	backups, err := r.backups(ctx)
	if err != nil {
		return "", err
	}
	replicas, err := r.replicas(ctx)
	if err != nil && r.Backup == "" { // a named backup needs no replica
		return "", withoutReplica(err)
	}
	if r.chosen, err = r.choose(ctx, replicas, backups); err != nil {
		return "", err
	}
	copies, err := r.selected()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(r.work, "copy")
	for i, s := range copies {
		if s.abandonedBy != nil {
			r.skip(s.Name, fmt.Sprintf("it was abandoned at %s, by a restore to the data of %s; --include-abandoned takes it",
				utc(s.abandonedBy.At), utc(s.abandonedBy.To)))
			continue
		}
		if err := cmp.Or(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
			return "", err
		}
		r.Say("reading %s", s.Name)
		file, err := s.fetch(dir)
		if err == nil {
			err = r.check(ctx, file, &s)
		}
		if isUnusable(err) {
			r.skip(s.Name, err.Error())
			r.Unusable = append(r.Unusable, s.Name)
			continue
		}
		if !r.AsOf.IsZero() && s.At.After(r.AsOf) { // a file whose time only its content has told
			continue
		}
		fetched := s.backupID
		if err == nil && s.Kind == Litestream {
			// Attachments are named by their content, so another history's can do no harm.
			s.attachments, fetched, err = r.lastAttachments(slices.Concat(r.chosen.backups, backups), dir)
		}
		r.Source = s
		r.noteDamagedManifests()
		r.nameOlderReplica(copies[i:])
		r.nameLaterBackups(copies[i+1:])
		if err == nil {
			r.Source.MissingAttachments, err = r.completeAttachments(ctx, file, backups)
		}
		r.Source.OldVersions = s.OldVersions || r.bucket != nil && r.bucket.NeededOldVersions(fetched)
		return file, err
	}
	if r.Backup != "" {
		return "", fault.New(fault.NotFound, "the backup %s is not usable; nothing was changed. %s", r.Backup, available(backups))
	}
	if !r.AsOf.IsZero() {
		return "", fault.New(fault.NotFound, "no usable copy is from %s or earlier; nothing was changed. %s", utc(r.AsOf), available(backups))
	}
	next := "name one, or a directory of them, with --from"
	if r.bucket == nil && r.From == "" {
		next += ". This kit names no off-site store: if one was set up later, use a newer kit"
	}
	return "", fault.New(fault.NotFound, "no usable backup was found; %s", next)
}

// nameOlderReplica says why a backup, the first of the copies, is taken although there is a replica.
func (r *run) nameOlderReplica(copies []Source) {
	i := slices.IndexFunc(copies, func(s Source) bool { return s.Kind == Litestream })
	if i > 0 {
		r.Say("not using %s: its last commit is from %s, and the backup is newer", copies[i].Name, utc(copies[i].At))
	}
}

// noteDamagedManifests goes by the IDs, which begin with the time.
func (r *run) noteDamagedManifests() {
	for _, b := range r.catalog.Backups {
		if b.Problem != "" && r.Selection == (Selection{}) && b.ID > r.Source.At.UTC().Format(stampLayout) {
			r.Unusable = append(r.Unusable, "off-site backup "+b.ID)
		}
	}
}

// nameLaterBackups reports those that were made under a clock that was ahead. They are tried last, but may have the newest data.
func (r *run) nameLaterBackups(untried []Source) {
	for _, s := range untried {
		if s.Kind != Litestream && s.abandonedBy == nil && s.At.After(r.Source.At) && s.At.After(r.Now) {
			r.Say("warning: not using %s: it is dated in the future, so a clock was wrong. It may be newer; --backup %s takes it", s.Name, s.id())
		}
	}
}

func (r *run) skip(name, why string) {
	r.Skipped = append(r.Skipped, name+": "+why)
	r.Say("warning: skipped %s: %s", name, why)
}

func (r *run) lastAttachments(backups []Source, dir string) (path, backupID string, err error) {
	for _, b := range backups {
		path, err := b.fetchAttachments(dir)
		if !isUnusable(err) {
			r.Say("attachments come from %s", b.Name)
			return path, b.backupID, err
		}
	}
	return "", "", nil
}

// merge keeps the order of each list, which knows more than the times do, and takes from the second only what is newer.
func merge(first, second []Source) (all []Source) {
	for len(first) > 0 && len(second) > 0 {
		if second[0].At.After(first[0].At) {
			all, second = append(all, second[0]), second[1:]
		} else {
			all, first = append(all, first[0]), first[1:]
		}
	}
	return slices.Concat(all, first, second)
}

func (r *run) backups(ctx context.Context) ([]Source, error) {
	// A rehearsal on production's machine must not pass on the strength of backups that would be lost with it.
	rehearsesLoss := r.Rehearse && r.bucket != nil && r.From == "" && r.Selection == Selection{}
	if r.fromBucketCopy || rehearsesLoss {
		return r.inBucket(ctx)
	}
	if r.From != "" {
		return r.inDirectory(ctx, r.From)
	}
	var local []Source
	for _, dir := range slices.Compact([]string{r.cfg.BackupDir(), r.inData("backups")}) {
		found, err := r.inDirectory(ctx, dir)
		if err != nil && (dir == r.cfg.Backup.Dir || !fault.Is(err, fault.NotFound)) {
			r.Say("warning: %v", err)
		}
		local = merge(local, found)
	}
	remote, err := r.inBucket(ctx)
	return merge(local, remote), err
}

func (r *run) inDirectory(ctx context.Context, path string) (all []Source, err error) {
	d := backup.Directory{Dir: path}
	named, err := d.Find(path)
	files := []backup.File{named}
	if err == nil && named.Path != path {
		files, err = d.List()
		r.readRestores(d)
	}
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		all = append(all, Source{Kind: Directory, Name: f.Path, At: f.At, mark: f.Owner,
			fetchNamed:       func(names []string, media string) error { return f.CopyAttachments(ctx, names, media) },
			fetch:            func(string) (string, error) { return f.Path, compareChecksum(ctx, f.Path) },
			fetchAttachments: func(string) (string, error) { return f.Path, r.checkSecret(ctx, f.Path) }})
	}
	return all, nil
}

// compareChecksum finds the damage inside a value that SQLite's own check misses.
func compareChecksum(ctx context.Context, path string) error {
	err := backup.CheckBeforeRestore(ctx, path)
	if fault.Is(err, fault.Corrupt) {
		return unusable{err}
	}
	return err
}

func (r *run) inBucket(ctx context.Context) (all []Source, err error) {
	if r.bucket == nil {
		return nil, nil
	}
	r.catalog, err = r.bucket.Catalog(ctx, r.Now)
	if err != nil {
		return nil, fmt.Errorf("list the backups in %s: %w. %s", r.bucket, err, otherAccess)
	}
	r.generation = max(r.generation, r.catalog.LastGeneration())
	for _, b := range r.catalog.Backups {
		if b.Problem != "" {
			r.skip("off-site backup "+b.ID, b.Problem)
			continue
		}
		all = append(all, Source{Kind: Offsite, Name: b.Name + " in " + r.bucket.String(), At: b.At, backupID: b.ID,
			fetchNamed: func(names []string, media string) error { return r.bucket.FetchNamed(ctx, b, names, media) },
			fetch: func(dir string) (string, error) {
				path, _, err := r.bucket.Fetch(ctx, b, dir)
				return path, err
			},
			fetchAttachments: func(dir string) (string, error) {
				_, err := r.bucket.FetchAttachments(ctx, b, filepath.Join(dir, "last.media"))
				return filepath.Join(dir, "last.db"), err
			}})
	}
	return all, nil
}

func (r *run) replicas(ctx context.Context) (all []Source, err error) {
	if r.cfg.Backup.LitestreamReplica == "" || r.Litestream == "" {
		return nil, nil
	}
	if r.From != "" && !r.fromBucketCopy {
		r.Say("not using the Litestream replica, which may be newer: --from leaves it out")
		return nil, nil
	}
	replica, err := r.openReplica()
	if err != nil || replica == nil {
		return nil, err
	}
	var mixed []int
	for _, h := range r.catalog.Histories {
		mixed = append(mixed, h.Mixed...)
	}
	generations, err := replica.Generations(ctx, r.generation)
	if err == nil && (len(generations) == 0 || generations[0].Number < r.generation) {
		r.skip(replica.Name(r.generation), "the replica is empty")
	}
	for _, g := range generations {
		r.generation = max(r.generation, g.Number)
		if slices.Contains(mixed, g.Number) {
			r.skip(replica.Name(g.Number), "a server and its clone have both written to it")
			continue
		}
		all = append(all, Source{Kind: Litestream, Name: replica.Name(g.Number), At: g.At, generation: g.Number, since: g.Since,
			OldVersions: replica.NeedsOldVersions(g.Number),
			asOf:        func(limit time.Time) (Source, error) { return replicaAsOf(ctx, replica, g.Number, limit) },
			fetch: func(dir string) (string, error) {
				path := filepath.Join(dir, "replica.db")
				if err := replica.Restore(ctx, g.Number, path); err != nil { // its exit code does not tell damage from an outage
					return "", withoutReplica(err)
				}
				return path, nil
			}})
	}
	return all, err
}

func replicaAsOf(ctx context.Context, replica *litestream.Replica, generation int, limit time.Time) (Source, error) {
	point, err := replica.PointAsOf(ctx, generation, limit)
	fetch := func(dir string) (string, error) {
		path := filepath.Join(dir, "replica.db")
		if err := replica.RestorePoint(ctx, generation, point, path); err != nil {
			return "", withoutReplica(err)
		}
		return path, nil
	}
	return Source{Kind: Litestream, Name: replica.Name(generation) + " as of " + utc(point.At), At: point.At, generation: generation, fetch: fetch,
		OldVersions: replica.NeedsOldVersions(generation)}, err
}

func withoutReplica(err error) error {
	return fmt.Errorf("the settings name a Litestream replica: %w. --no-litestream takes the last backup instead", err)
}

// check reads all of a copy. One that has no time yet gets it from its content.
func (r *run) check(ctx context.Context, file string, s *Source) error {
	var saved recovery.Saved
	err := store.ReadCopy(ctx, file, func(tx store.Reader) (err error) {
		if err = checkIntegrity(tx); err == nil && s.At.IsZero() {
			s.At, err = selectBackupTime(tx)
		}
		if err == nil {
			saved, err = recovery.LastSaved(tx)
		}
		return err
	})
	if err != nil {
		return blame(err)
	}
	if err := r.checkSecret(ctx, file); err != nil {
		return err
	}
	if saved.Digest != r.Kit.Digest && saved.At.After(r.Kit.CreatedAt) {
		r.Say("warning: a kit with other settings or keys was saved later, at %s; use that one if you have it", saved.At.UTC().Format(time.RFC3339))
	}
	return nil
}

func (r *run) checkSecret(ctx context.Context, file string) error {
	if r.anySecret {
		return nil
	}
	fit, err := server.CompareSecret(ctx, r.cfg, file)
	if err == nil && !fit.Matches {
		return unusable{errors.New("it was written under another master secret: it is another server's, or the kit is out of date")}
	}
	return blame(err)
}

// blame marks the store's errors about a damaged, foreign or empty file.
func blame(err error) error {
	if store.DiskFailed(err) { // an older backup would not help
		return err
	}
	if fault.Is(err, fault.Corrupt) || fault.Is(err, fault.Conflict) || fault.Is(err, fault.NotFound) {
		return unusable{err}
	}
	return err
}
