package offsite

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/kit/human"
	"signalbox/transport/s3"
)

// loss is what has left the bucket without this server's doing. New uploads do not clear it, since the cause may remain.
type loss struct {
	Noticed time.Time `json:"noticed"`
	Claim   bool      `json:"claim,omitempty"`
	Backups int       `json:"backups,omitempty"`
}

func (l loss) trouble() string {
	var lost []string
	if l.Backups > 0 {
		lost = append(lost, human.Count(l.Backups, "backup"))
	}
	if l.Claim {
		lost = append(lost, "this server's claim")
	}
	if len(lost) == 0 {
		return ""
	}
	return fmt.Sprintf("The bucket has lost %s, which this server did not delete (noticed %s). Check its lifecycle rules and who has access. "+
		"Then run `signalbox backups create` and `signalbox backups verify --offsite`, which clears this alert.",
		strings.Join(lost, " and "), l.Noticed.UTC().Format(timeLayout))
}

// Refresh is Status after a look at the bucket, unless the uploader is at work there anyway. One failure raises no alert, so only
// the caller learns of it.
func (u *Uploader) Refresh(ctx context.Context) Status {
	if u == nil {
		return Status{}
	}
	select {
	case u.busy <- struct{}{}:
		defer func() { <-u.busy }()
	default:
		return u.Status()
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	changed, err := u.changed(ctx)
	if changed {
		err = u.checkAndRefresh(ctx)
		u.settled = false
		u.Wake()
	}
	s := u.Status()
	if err != nil {
		s.Trouble = strings.TrimSpace(s.Trouble + " This list may be out of date: " + textOf(err) + ".")
	}
	return s
}

// checkAndRefresh is for readers, who need neither to own the bucket nor room in it. The check comes first, so that a new
// owner's pruning is not taken for a loss.
func (u *Uploader) checkAndRefresh(ctx context.Context) error {
	err := u.own.check(ctx)
	if err != nil && !errors.Is(err, errReplaced) && !errors.Is(err, s3.ErrQuota) && !errors.Is(err, s3.ErrDenied) {
		return err
	}
	return u.refresh(ctx)
}

// inventory lists all manifests and parts, with one request for each 1,000.
func (s *Store) inventory(ctx context.Context) (listing, error) {
	return s.listBelow(ctx, "", dirManifests, dirDatabases, dirAttachments)
}

func (l listing) digest() [sha256.Size]byte { return sha256.Sum256([]byte(strings.Join(l, "\n"))) }

// changed spares an idle server the download of all manifests.
func (u *Uploader) changed(ctx context.Context) (bool, error) {
	names, err := u.own.store.inventory(ctx)
	return err == nil && names.digest() != u.listed, err
}

// refresh replaces what the server knows of the backups in the bucket.
func (u *Uploader) refresh(ctx context.Context) error {
	store, now := u.own.store, u.own.clock.Now()
	names, err := store.inventory(ctx)
	if err != nil {
		return err
	}
	var all []Backup
	err = store.readManifests(ctx, names, func(m manifest) {
		for _, part := range store.allParts(m) {
			if !names.has(part) {
				m.Problem = store.damaged(part).Error()
				break
			}
		}
		all = append(all, m.Backup)
	})
	if err != nil {
		return err
	}
	sortBackups(all, now)
	u.listed = names.digest()
	var lost []string
	u.own.update(func(s *state) {
		s.Strays = u.strays(*s, all)
		lost = s.reconcile(all, now)
	})
	if len(lost) > 0 {
		u.own.log.Error().Strs("backups", lost).Msg("off-site backups that this server did not delete are missing or incomplete")
	}
	return nil
}

// reconcile takes in the backups that the bucket has, and returns the IDs of those that it has lost.
func (s *state) reconcile(all []Backup, now time.Time) (lost []string) {
	alone := s.ReplacedBy.ID == "" && s.cloneTrouble() == "" // or the other server may have pruned
	for _, id := range s.Expected {
		was, is := backupByID(s.Backups, id), backupByID(all, id)
		// Deleting its manifest is the way to delete a manual backup. An unreadable manifest has its own report.
		deleted := is.ID == "" && (was.Epoch != "" || s.Loss.Claim)
		incomplete := is.Problem != "" && !is.At.IsZero()
		if alone && (deleted || incomplete) {
			lost = append(lost, id)
			s.Loss.Noticed = now
			s.Loss.Backups++
		}
	}
	s.Backups, s.Expected = all, nil
	for _, b := range all {
		if b.Problem == "" && !s.isForeign(b) {
			s.Expected = append(s.Expected, b.ID)
		}
	}
	tested := backupByID(all, s.Test.PassedID)
	if tested.ID == "" || tested.Problem != "" {
		s.Test.Passed, s.Test.PassedID = time.Time{}, ""
	}
	return lost
}

// backupByID returns zero if there is none.
func backupByID(all []Backup, id string) Backup {
	i := slices.IndexFunc(all, func(b Backup) bool { return b.ID == id })
	if i < 0 {
		return Backup{}
	}
	return all[i]
}
