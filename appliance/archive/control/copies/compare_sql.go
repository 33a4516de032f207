package copies

import (
	"slices"
	"strings"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/inventory"
	"signalbox/appliance/archive/files/folder"
	"signalbox/store"
)

const (
	wishColumns = `daemon_no, resource_id, copy_daemon_no, copy_resource_id, policy_no, job_no`
	isWish      = `daemon_no = ?1 AND resource_id = ?2 AND copy_daemon_no = ?3 AND copy_resource_id = ?4 AND policy_no = ?5 AND job_no = ?6`
)

func (w Wish) args(more ...any) []any {
	return append([]any{w.DaemonNo, w.ResourceID, w.CopyDaemonNo, w.CopyResourceID, w.PolicyNo, w.JobNo}, more...)
}

func insertWishes(tx *store.Tx, wishes []Wish) error {
	for _, w := range wishes {
		if err := tx.Do(`INSERT INTO archive_comparisons (`+wishColumns+`, content, compared_at) VALUES (?, ?, ?, ?, ?, ?, ?, ?)
			ON CONFLICT DO NOTHING`, w.args(w.Key, tx.Now())...); err != nil {
			return err
		}
	}
	return nil
}

// ForgetComparisons deletes those of a policy, whose patterns they went by.
func ForgetComparisons(tx *store.Tx, policyNo int64) error {
	return tx.Do(`DELETE FROM archive_comparisons WHERE policy_no = ?`, policyNo)
}

// RenewComparisons has those of a policy made again.
func (s *Service) RenewComparisons(tx *store.Tx, policyNo int64) error {
	s.mayCompare(tx)
	return tx.Do(`UPDATE archive_comparisons SET copy_state = '' WHERE policy_no = ?`, policyNo)
}

// renewComparisonsWith is for a folder that a job has written. One that it has made anew is nobody's copy but its source's.
func renewComparisonsWith(tx *store.Tx, copied place, isNew bool) error {
	return tx.Do(`UPDATE archive_comparisons SET copy_state = '', difference = iif(?, json_remove(difference, '$.adopted'), difference)
		WHERE copy_daemon_no = ? AND copy_resource_id = ?`, isNew, copied.daemonNo, copied.resource)
}

// putComparison does not bring back a row that a change of its policy has deleted meanwhile.
func putComparison(tx *store.Tx, d dueComparison, sourceState string, difference *folder.Difference) error {
	if d.PolicyNo == 0 && d.JobNo == 0 {
		if err := insertWishes(tx, []Wish{d.Wish}); err != nil {
			return err
		}
	}
	return tx.Do(`UPDATE archive_comparisons SET content = ?7, source_state = ?8, copy_state = ?9, difference = ?10, compared_at = ?11
		WHERE `+isWish,
		d.args(d.Key, sourceState, stateOfFolder(d.copy.summary), store.JSON(difference), tx.Now())...)
}

// Comparison is a row of archive_comparisons.
type Comparison struct {
	Wish
	folder.Difference
	sourceState, copyState string
}

// selectComparisons reads those of a key, or all for "".
func selectComparisons(tx store.Reader, key string) ([]*Comparison, error) {
	only, args := "", []any(nil)
	if key != "" {
		only, args = ` WHERE content = ?`, []any{key}
	}
	return store.All(tx, func(row *store.Row) (*Comparison, error) {
		c := &Comparison{}
		return c, row.Scan(&c.DaemonNo, &c.ResourceID, &c.CopyDaemonNo, &c.CopyResourceID, &c.PolicyNo, &c.JobNo, &c.Key, &c.sourceState,
			&c.copyState, store.JSON(&c.Difference))
	}, `SELECT `+wishColumns+`, content, source_state, copy_state, difference FROM archive_comparisons`+only, args...)
}

// Comparisons reads all, also those whose folders are no longer listed.
func Comparisons(tx store.Reader) ([]*Comparison, error) { return selectComparisons(tx, "") }

// sqlComparable is true of a row r of daemon_resources that has a namesake at another daemon, or is part of a comparison.
const sqlComparable = `(r.name IN (SELECT name FROM daemon_resources WHERE absent = 0 GROUP BY name HAVING min(daemon_no) < max(daemon_no))
		OR EXISTS (SELECT 1 FROM archive_comparisons x WHERE x.daemon_no = r.daemon_no AND x.resource_id = r.resource_id)
		OR EXISTS (SELECT 1 FROM archive_comparisons x WHERE x.copy_daemon_no = r.daemon_no AND x.copy_resource_id = r.resource_id))`

// selectFolders reads the listed folders that meet a condition.
func selectFolders(tx store.Reader, condition string, args ...any) ([]*listedFolder, error) {
	list, err := store.All(tx, func(row *store.Row) (*listedFolder, error) {
		f := &listedFolder{}
		return f, row.Scan(&f.daemon.No, &f.daemon.ID, &f.online, archive.Column(&f.summary), &f.changed, &f.origin.daemonNo, &f.origin.resource)
	}, `SELECT d.daemon_no, d.id, d.online, r.summary, r.changed_query, coalesce(c.origin_daemon_no, 0), coalesce(c.origin_resource, '')
		FROM daemon_resources r CROSS JOIN daemons d USING (daemon_no) LEFT JOIN archive_copies c USING (daemon_no, resource_id)
		WHERE r.absent = 0 AND r.tree <> '' AND r.infohash_v1 = '' AND r.infohash_v2 = '' AND d.forgotten_at IS NULL AND `+condition, args...)
	return slices.DeleteFunc(list, func(f *listedFolder) bool { return !hasTree(f.summary) }), err
}

// dueComparisons finds the rows that are out of date, and the namesakes that differ and that no policy compares
// or backs up.
func (s *Service) dueComparisons(tx store.Reader) (due []dueComparison, err error) {
	listed, err := selectFolders(tx, sqlComparable)
	if err != nil || len(listed) == 0 {
		return nil, err
	}
	folders, byName := map[place]*listedFolder{}, map[string][]*listedFolder{}
	for _, f := range listed {
		name := inventory.NameOf(f.summary)
		folders[f.place()], byName[name] = f, append(byName[name], f)
	}
	rows, err := selectComparisons(tx, "")
	if err != nil {
		return nil, err
	}
	ignored, err := selectIgnored(tx)
	if err != nil {
		return nil, err
	}
	backups, err := s.o.Backups().Ends(tx)
	if err != nil {
		return nil, err
	}
	covered, current := map[[2]place]bool{}, map[[2]place]bool{}
	for _, r := range rows {
		d := dueComparison{Wish: r.Wish, copy: folders[r.copied()], ignore: ignored[r.PolicyNo], last: r.Difference}
		if r.JobNo == 0 {
			d.folder = folders[r.source()]
		}
		if d.copy == nil || r.JobNo == 0 && d.folder == nil {
			continue
		}
		sourceChanged := d.folder != nil && stateOfFolder(d.folder.summary) != r.sourceState
		outdated := sourceChanged || stateOfFolder(d.copy.summary) != r.copyState
		switch pair := [2]place{r.source(), r.copied()}; {
		case r.PolicyNo == 0 && r.JobNo == 0:
			current[pair] = !outdated
			continue
		case r.JobNo == 0:
			covered[pair], covered[[2]place{pair[1], pair[0]}] = true, true
		}
		if outdated {
			due = append(due, d)
		}
	}
	for name, list := range byName {
		list = slices.DeleteFunc(list, func(f *listedFolder) bool {
			return backupList(backups).has(&Copy{DaemonNo: f.daemon.No, Summary: f.summary, origin: f.origin})
		})
		for _, a := range list {
			for _, b := range list {
				pair := [2]place{a.place(), b.place()}
				related := a.summary.GetRelativeDir() == b.summary.GetRelativeDir() || a.origin == pair[1] || b.origin == pair[0]
				telling := keyOfSummary(a.summary) != keyOfSummary(b.summary) || a.summary.GetUncarriedCount() > 0
				if a.daemon != b.daemon && related && telling && !covered[pair] && !current[pair] && !folder.IsLitter(name) {
					due = append(due, dueComparison{folder: a, copy: b, Wish: Wish{DaemonNo: a.daemon.No, ResourceID: pair[0].resource,
						CopyDaemonNo: b.daemon.No, CopyResourceID: pair[1].resource}})
				}
			}
		}
	}
	return due, nil
}

// selectIgnored reads the ignore patterns of each policy.
func selectIgnored(tx store.Reader) (map[int64][]string, error) {
	all := map[int64][]string{}
	return all, store.Each(tx, func(row *store.Row) error {
		no, patterns := int64(0), []string(nil)
		err := row.Scan(&no, store.JSON(&patterns))
		all[no] = patterns
		return err
	}, `SELECT batch_no, coalesce(rule -> 'ignore', '[]') FROM archive_policies`)
}

// selectRoot is nil if the daemon has not reported the root.
func selectRoot(tx store.Reader, daemonNo int64, rootID string) (*pb.StorageEntry, error) {
	roots, err := inventory.SelectStorage(tx, daemonNo)
	for _, r := range roots {
		if r.Entry.GetRootId() == rootID {
			return r.Entry, err
		}
	}
	return nil, err
}

// pruneComparisons deletes those that have been of no use since a time. One whose source is gone tells a policy where the folder stays.
func pruneComparisons(tx *store.Tx, before time.Time) (int64, error) {
	const listed = `EXISTS (SELECT 1 FROM daemon_resources r WHERE r.daemon_no = c.daemon_no AND r.resource_id = c.resource_id AND r.absent = 0)`
	copyListed := strings.NewReplacer("c.daemon_no", "c.copy_daemon_no", "c.resource_id", "c.copy_resource_id").Replace(listed)
	res, err := tx.Exec(`DELETE FROM archive_comparisons AS c WHERE compared_at < ? AND (NOT `+copyListed+` OR policy_no = 0 AND job_no = 0 AND NOT `+listed+`)`, before)
	return res.RowsAffected(), err
}

// selectDeleted says, by key, how and where the owner has removed content that a policy keeps.
func selectDeleted(tx store.Reader) (map[string]string, error) {
	all := map[string]string{}
	return all, store.Each(tx, func(row *store.Row) error {
		var key, how string
		err := row.Scan(&key, &how)
		all[key] = how
		return err
	}, `SELECT k.content, 'deleted or renamed at ' || d.name
		FROM archive_policy_content k CROSS JOIN archive_policies p USING (batch_no)
		CROSS JOIN daemons d ON d.id = unhex(p.rule ->> 'source', '-') WHERE k.fate = 'deleted'
		UNION ALL SELECT g.content, 'evicted at ' || d.name FROM archive_given_up g CROSS JOIN archive_jobs j USING (job_no)
		CROSS JOIN daemons d ON d.daemon_no = j.source_daemon_no WHERE `+sqlReleased+` AND `+SQLByHand)
}

// selectContested reports whether a policy compares another folder with the same copy.
func selectContested(tx store.Reader, w Wish) (contested bool, err error) {
	return store.Scalar[bool](tx, `SELECT EXISTS (SELECT 1 FROM archive_comparisons WHERE copy_daemon_no = ? AND copy_resource_id = ? AND policy_no <> 0
		AND (daemon_no <> ? OR resource_id <> ?))`, w.CopyDaemonNo, w.CopyResourceID, w.DaemonNo, w.ResourceID)
}
