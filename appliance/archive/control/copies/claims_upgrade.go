package copies

import (
	"context"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"

	"signalbox/appliance/archive/control/inventory"
	"signalbox/store"
)

// Release 0.4.0 stored only the daemon that a copy came from, so folders of one name in several roots shared a history.
// This file finds their source paths from the jobs and comparisons.

// pastWriter is a folder that a job has transferred to a copy.
type pastWriter struct {
	place
	byPolicy bool // whose source it still is
}

// upgradeClaims leaves a history unused if nothing shows whose it is. That copy is then adopted by its content.
func (s *Service) upgradeClaims(ctx context.Context) error {
	var old []Claim
	err := s.store.View(ctx, func(tx store.Reader) (err error) {
		old, err = selectClaimsWithoutPath(tx)
		return err
	})
	if err != nil || len(old) == 0 {
		return err
	}
	return s.store.Update(ctx, "source paths of copies", func(tx *store.Tx) error {
		writers, err := selectPastWriters(tx)
		if err != nil {
			return err
		}
		for _, c := range old {
			if err := upgradeClaim(tx, c, writers[c.Copy]); err != nil {
				return err
			}
		}
		return markMixedAcrossDaemons(tx, old, writers)
	})
}

func upgradeClaim(tx *store.Tx, c Claim, writers []pastWriter) error {
	copied := place{c.Copy.DaemonNo, releasedFolderID(c.Copy.Path)}
	ids, err := pastSources(tx, c.Source.DaemonNo, copied, writers)
	if err != nil || len(ids) == 0 {
		return err
	}
	var paths, labels []string
	for _, id := range ids {
		c.Source.Path, err = sourcePath(tx, place{c.Source.DaemonNo, id}, c.Copy)
		if err != nil {
			return err
		}
		if c.Source.Path == "" {
			labels = append(labels, "a folder in a former root of "+c.SourceDaemon)
			continue
		}
		paths = append(paths, c.Source.Path)
		labels = append(labels, c.Label())
	}
	if err := splitHistory(tx, c, paths); err != nil {
		return err
	}
	if err := renewContestedComparisons(tx, copied); err != nil || len(ids) == 1 {
		return err
	}
	return MarkMixed(tx, c.Copy, strings.Join(labels, " and "))
}

// pastSources are the IDs of the folders at a daemon whose files a copy has, or may have had.
func pastSources(tx store.Reader, sourceNo int64, copied place, writers []pastWriter) (ids []string, err error) {
	for _, w := range writers {
		if w.daemonNo == sourceNo {
			ids = append(ids, w.resource)
		}
	}
	creator, err := selectCreator(tx, sourceNo, copied)
	if err != nil || slices.Contains(ids, creator) {
		return ids, err
	}
	// The copy was there before these jobs, and a folder may have adopted it without one.
	adopters, err := selectAdopters(tx, sourceNo, copied)
	if len(ids) == 0 {
		return adopters[:min(len(adopters), 1)], err
	}
	for _, id := range adopters {
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids, err
}

// sourcePath also finds a folder that was deleted. It is "" if the folder's root is gone too.
func sourcePath(tx store.Reader, source place, copied Location) (string, error) {
	summary, listed, err := selectSummary(tx, source)
	if err != nil || listed {
		return FolderPath(summary), err
	}
	roots, err := inventory.SelectStorage(tx, source.daemonNo)
	_, below, _ := strings.Cut(copied.Path, "/")
	for _, r := range roots {
		candidate := path.Join(r.Entry.GetRootId(), below)
		if releasedFolderID(candidate) == source.resource {
			return candidate, err
		}
	}
	return "", err
}

// releasedFolderID is the resource ID that daemons up to 0.4.0 gave to the folder at a FolderPath.
func releasedFolderID(folderPath string) string {
	sum := sha256.Sum256([]byte(strings.Replace(folderPath, "/", "\x00", 1)))
	return fmt.Sprintf("tree:%x", sum[:20])
}

// markMixedAcrossDaemons finds the copies that the policies of two machines have both written to.
func markMixedAcrossDaemons(tx *store.Tx, upgraded []Claim, writers map[Location][]pastWriter) error {
	claims, err := LoadClaims(tx)
	if err != nil {
		return err
	}
	for _, old := range upgraded {
		list := slices.DeleteFunc(slices.Clone(claims.To[old.Copy]), func(c Claim) bool {
			return !slices.Contains(writers[c.Copy], pastWriter{place{c.Source.DaemonNo, releasedFolderID(c.Source.Path)}, true})
		})
		if len(list) < 2 || claims.Mixed[old.Copy] != "" || claims.Chained(list[0].Source, list[1].Source) {
			continue
		}
		if err := MarkMixed(tx, old.Copy, list[0].Label()+" and "+list[1].Label()); err != nil {
			return err
		}
	}
	return nil
}
