package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	// keptSnapshots is how many snapshots stay beside the database once an upgrade is over.
	keptSnapshots = 3
	// metaSnapshot is in table meta while an upgrade is under way: from its snapshot until Started. The value is what the
	// snapshot's name adds to that of the database.
	metaSnapshot = "upgrade_snapshot"
)

// snapshotSuffix matches what a snapshot's name adds to that of the database. It captures the time.
var snapshotSuffix = regexp.MustCompile(`^\.pre-v\d+-(\d{8}T[\d.]+Z)\.bak$`)

// pendingSnapshot returns the suffix of the snapshot of the upgrade under way, or "" when there is none.
func pendingSnapshot(c *conn) (string, error) {
	var suffix string
	err := c.sc.QueryRowContext(background, "SELECT value FROM meta WHERE key = ?", metaSnapshot).Scan(&suffix)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return "", fmt.Errorf("look for an unfinished upgrade: %w", mapError(err))
	}
	return snapshotSuffix.FindString(suffix), nil
}

// snapshot sees to it that the state from before the upgrade lies beside the database, as <path>.pre-v<version>-<time>.bak.
// An upgrade has one snapshot, however many attempts it takes, so a restart loop neither loses it nor fills the disk.
func (u *upgrade) snapshot(ctx context.Context, from int) error {
	earlier, err := pendingSnapshot(u.conn)
	if err != nil {
		return err
	}
	prefix := fmt.Sprintf(".pre-v%d-", from+1)
	// Until the first script has committed, the old program can still serve, so an earlier snapshot may be out of date.
	outdated := strings.HasPrefix(earlier, prefix)
	if earlier != "" && !outdated {
		_, err := os.Stat(u.path + earlier)
		if err == nil {
			u.log.Info().Str("file", u.path+earlier).Msg("continuing an interrupted upgrade; its snapshot is kept")
			return nil
		}
		u.log.Warn().Err(err).Msg("the snapshot from before the upgrade is gone; taking one of the partly upgraded database")
	}
	if err := removeUnfinishedSnapshots(u.path); err != nil {
		return err
	}
	suffix := prefix + u.clock.Now().UTC().Format(restoreStamp) + ".bak"
	if err := u.copyTo(ctx, u.path+suffix); err != nil {
		return err
	}
	if _, err := u.conn.exec("REPLACE INTO meta(key, value) VALUES(?, ?)", metaSnapshot, []byte(suffix)); err != nil {
		removeCopy(u.path + suffix) // nothing was migrated, and the next attempt takes its own
		return mapError(err)
	}
	u.log.Info().Str("file", u.path+suffix).Msg("snapshot taken before migrating")
	if outdated && earlier != suffix {
		return removeIfThere(u.path + earlier)
	}
	return nil
}

// copyTo writes a durable copy of the database. Nobody else uses it yet, so one VACUUM INTO will do.
func (u *upgrade) copyTo(ctx context.Context, path string) error {
	tmp := path + ".tmp"
	if err := createFile(tmp); err != nil {
		return err
	}
	_, err := u.conn.sc.ExecContext(ctx, "VACUUM INTO ?", tmp)
	if err == nil {
		err = standAlone(tmp)
	}
	if err == nil {
		err = publish(tmp, path)
	}
	if err != nil {
		removeCopy(tmp)
	}
	return mapError(err)
}

// Started ends an upgrade, if one is under way: older snapshots are removed, and the next upgrade will take its own. The
// owner calls it when the rest of its start has succeeded. After an error it must not go on serving, because the next
// upgrade would rely on a snapshot that lacks everything written since.
func (db *DB) Started() error {
	if db.snapshot == "" {
		return nil
	}
	err := db.Update(background, "upgrade.finish", func(tx *Tx) error {
		_, err := tx.Exec("DELETE FROM meta WHERE key = ?", metaSnapshot)
		return err
	})
	if err != nil {
		return fmt.Errorf("finish the upgrade: %w", err)
	}
	if err := pruneSnapshots(db.path, db.snapshot); err != nil {
		db.log.Warn().Err(err).Msg("snapshots of earlier upgrades were not removed")
	}
	return nil
}

// pruneSnapshots removes all but the newest snapshots. That of the latest upgrade stays whatever the clock said then.
func pruneSnapshots(path, latest string) error {
	found, err := suffixesBeside(path)
	found = slices.DeleteFunc(found, func(s string) bool { return s == latest || !snapshotSuffix.MatchString(s) })
	taken := func(s string) string { return snapshotSuffix.FindStringSubmatch(s)[1] }
	slices.SortFunc(found, func(a, b string) int { return strings.Compare(taken(b), taken(a)) })
	for _, suffix := range found[min(len(found), keptSnapshots-1):] {
		err = errors.Join(err, os.Remove(path+suffix))
	}
	return err
}

// removeUnfinishedSnapshots removes the partial copies that killed attempts left. Each can be as large as the database.
func removeUnfinishedSnapshots(path string) error {
	found, err := suffixesBeside(path)
	for _, suffix := range found {
		if name, _, partial := strings.Cut(suffix, ".tmp"); partial && snapshotSuffix.MatchString(name) {
			removeCopy(path + name + ".tmp")
		}
	}
	return err
}

// suffixesBeside lists, in order, the files whose names begin with that of the database, each by the rest of its name.
func suffixesBeside(path string) (suffixes []string, err error) {
	entries, err := os.ReadDir(filepath.Dir(path))
	for _, e := range entries {
		if suffix, ok := strings.CutPrefix(e.Name(), filepath.Base(path)); ok {
			suffixes = append(suffixes, suffix)
		}
	}
	return suffixes, err
}
