package inventory

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/control/command"
	"signalbox/store"
)

func selectViews(tx store.Reader, daemonNo int64) ([]View, error) {
	return store.All(tx, func(row *store.Row) (v View, err error) {
		var revision int64
		err = row.Scan(&v.DaemonNo, &v.Scope, &v.Epoch, &revision, &v.RequestNo, &v.Entries, &v.CommittedAt)
		v.Revision = uint64(revision)
		return v, err
	}, `SELECT daemon_no, scope, state_epoch, revision, request_no, entries, committed_at FROM daemon_views
		WHERE daemon_no = ? ORDER BY scope`, daemonNo)
}

func selectLeftOut(tx store.Reader, daemonNo int64) (u *pb.Unhashed, err error) {
	_, err = store.Found(tx.QueryRow(`SELECT unhashed FROM daemon_views WHERE daemon_no = ? AND scope = ?`, daemonNo,
		int32(pb.InventoryScope_INVENTORY_SCOPE_RESOURCES)).Scan(archive.Column(&u)))
	return u, err
}

func putView(tx *store.Tx, v View, leftOut *pb.Unhashed) error {
	return tx.Do(`INSERT INTO daemon_views (daemon_no, scope, state_epoch, revision, request_no, entries, committed_at, unhashed)
		VALUES (?, ?, ?, ?, ?, ?, ?, ?)
		ON CONFLICT DO UPDATE SET state_epoch = excluded.state_epoch, revision = excluded.revision,
			request_no = excluded.request_no, entries = excluded.entries, committed_at = excluded.committed_at, unhashed = excluded.unhashed`,
		v.DaemonNo, int32(v.Scope), v.Epoch, int64(v.Revision), v.RequestNo, v.Entries, v.CommittedAt, archive.Column(&leftOut))
}

const resourceSelect = `SELECT r.resource_no, r.daemon_no, d.id, r.summary, r.revision, r.first_query, r.absent, r.seen_at
	FROM daemon_resources r JOIN daemons d ON d.daemon_no = r.daemon_no`

func scanResource(row *store.Row) (v Resource, err error) {
	var revision int64
	err = row.Scan(&v.No, &v.DaemonNo, &v.DaemonID, archive.Column(&v.Summary), &revision, &v.FirstQuery, &v.Absent, &v.SeenAt)
	v.Revision = uint64(revision)
	return v, err
}

func selectResource(tx store.Reader, daemonNo int64, resourceID string) (Resource, bool, error) {
	v, err := scanResource(tx.QueryRow(resourceSelect+` WHERE r.daemon_no = `+command.NumberParam+` AND r.resource_id = ?`, daemonNo, resourceID))
	ok, err := store.Found(err)
	return v, ok, err
}

// selectResources returns up to limit resources after the place, in the order of name, daemon and number.
func selectResources(tx store.Reader, f Filter, after Place, limit int) ([]Resource, error) {
	where, args := []string{`(r.name, r.resource_no) > (?, ?)`}, []any{after.Name, after.No}
	if f.DaemonNo != 0 {
		where, args = append(where, `r.daemon_no = ?`), append(args, f.DaemonNo)
	}
	if f.Text != "" {
		where, args = append(where, `r.name LIKE ? ESCAPE '\'`), append(args, "%"+likeText(f.Text)+"%")
	}
	if id := f.Identity; id != nil {
		var any []string
		for _, c := range []struct{ column, value string }{{"infohash_v1", id.GetInfohashV1()}, {"infohash_v2", id.GetInfohashV2()},
			{"tree", id.GetTreeFingerprint()}} {
			if c.value != "" {
				any, args = append(any, `r.`+c.column+` = ?`), append(args, c.value)
			}
		}
		if len(any) == 0 {
			return nil, nil
		}
		where = append(where, `(`+strings.Join(any, ` OR `)+`)`)
	}
	if f.Since != 0 {
		where, args = append(where, `r.first_query >= ?`), append(args, f.Since)
	}
	if !f.Absent {
		where = append(where, `r.absent = 0`)
	}
	return store.All(tx, scanResource, resourceSelect+` WHERE `+strings.Join(where, ` AND `)+` ORDER BY r.name, r.resource_no LIMIT ?`,
		append(args, limit)...)
}

// likeText escapes what LIKE would read as a pattern.
func likeText(s string) string {
	return strings.NewReplacer(`\`, `\\`, `%`, `\%`, `_`, `\_`).Replace(s)
}

// putResource leaves a row that a later request has written: answers overtake each other, and that request would take the
// resource for gone.
func putResource(tx *store.Tx, v *Resource) error {
	ref := v.Summary.GetResource()
	return tx.Do(`INSERT INTO daemon_resources (daemon_no, resource_id, name, infohash_v1, infohash_v2, tree, summary, revision,
			first_query, seen_at, changed_query) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?9)
		ON CONFLICT (daemon_no, resource_id) DO UPDATE SET name = excluded.name, infohash_v1 = excluded.infohash_v1,
			infohash_v2 = excluded.infohash_v2, tree = excluded.tree, summary = excluded.summary, revision = excluded.revision,
			first_query = excluded.first_query, absent = 0, seen_at = excluded.seen_at,
			changed_query = iif(absent OR tree <> excluded.tree, excluded.first_query, changed_query)
		WHERE excluded.first_query >= first_query`,
		v.DaemonNo, ref.GetResourceId(), NameOf(v.Summary), ref.GetIdentity().GetInfohashV1(),
		ref.GetIdentity().GetInfohashV2(), ref.GetIdentity().GetTreeFingerprint(), archive.Column(&v.Summary), int64(v.Revision), v.FirstQuery, v.SeenAt)
}

// markAbsent marks the daemon's resources that no request with the query as its first, or a later one, saw, and returns them.
func markAbsent(tx *store.Tx, daemonNo, firstQuery int64) (marked, first []string, err error) {
	ids, err := store.Column[string](tx, `SELECT resource_id FROM daemon_resources WHERE daemon_no = ? AND first_query < ? AND absent = 0`, daemonNo, firstQuery)
	if err != nil {
		return nil, nil, err
	}
	return markAbsentOnes(tx, daemonNo, firstQuery, ids)
}

// markAbsentOnes does so for the named ones. first are those of them that were not absent before.
func markAbsentOnes(tx *store.Tx, daemonNo, firstQuery int64, ids []string) (marked, first []string, err error) {
	for _, id := range ids {
		var no int64
		var absent bool
		unseen, err := store.Found(tx.QueryRow(`SELECT resource_no, absent FROM daemon_resources WHERE daemon_no = ? AND resource_id = ?
			AND first_query < ?`, daemonNo, id, firstQuery).Scan(&no, &absent))
		if unseen {
			marked = append(marked, id)
		}
		if unseen && !absent {
			first = append(first, id)
			err = tx.Do(`UPDATE daemon_resources SET absent = 1 WHERE resource_no = ?`, no)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return marked, first, nil
}

// selectTree returns the tree of a resource.
func selectTree(tx store.Reader, daemonNo int64, resourceID string) (Tree, bool, error) {
	t := Tree{DaemonNo: daemonNo, ResourceID: resourceID}
	var revision int64
	err := tx.QueryRow(`SELECT tree_no, content_revision, header, files, state_epoch, revision, request_no, fetched_at, outdated
		FROM content_trees WHERE daemon_no = ? AND resource_id = ?`, daemonNo, resourceID).
		Scan(&t.No, &t.ContentRevision, archive.Column(&t.Header), &t.Files, &t.Epoch, &revision, &t.RequestNo, &t.FetchedAt, &t.Outdated)
	ok, err := store.Found(err)
	t.Revision = uint64(revision)
	return t, ok, err
}

// MarkTreeOutdated has the tree of a resource fetched again for the next comparison. It stays readable, because a preview may have
// just fetched it.
func MarkTreeOutdated(tx *store.Tx, daemonNo int64, resourceID string) error {
	return tx.Do(`UPDATE content_trees SET outdated = 1 WHERE daemon_no = ? AND resource_id = ?`, daemonNo, resourceID)
}

// putTree replaces the tree of a resource; former is the request whose chunks nobody needs any more, 0 for
// none.
func putTree(tx *store.Tx, t *Tree) (former int64, err error) {
	if _, err := store.Found(tx.QueryRow(`SELECT request_no FROM content_trees WHERE daemon_no = ? AND resource_id = ?`, t.DaemonNo,
		t.ResourceID).Scan(&former)); err != nil {
		return 0, err
	}
	err = tx.Do(`INSERT INTO content_trees (daemon_no, resource_id, content_revision, header, files, state_epoch, revision,
			request_no, fetched_at) VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)
		ON CONFLICT (daemon_no, resource_id) DO UPDATE SET content_revision = excluded.content_revision, header = excluded.header,
			files = excluded.files, state_epoch = excluded.state_epoch, revision = excluded.revision,
			request_no = excluded.request_no, fetched_at = excluded.fetched_at, outdated = 0`,
		t.DaemonNo, t.ResourceID, t.ContentRevision, archive.Column(&t.Header), t.Files, t.Epoch, int64(t.Revision), t.RequestNo, t.FetchedAt)
	return former, err
}

// SelectStorage returns what the daemon last reported of its roots.
func SelectStorage(tx store.Reader, daemonNo int64) ([]Storage, error) {
	return store.All(tx, func(row *store.Row) (s Storage, err error) {
		err = row.Scan(archive.Column(&s.Entry), &s.SeenAt)
		return s, err
	}, `SELECT entry, seen_at FROM daemon_storage WHERE daemon_no = ? ORDER BY root_id`, daemonNo)
}

// withKnownTraits keeps what a root could store while it cannot be measured, as when its disk is away or full. Otherwise a comparison
// would take it for one without modes and links, and miss changes to those.
func withKnownTraits(e *pb.StorageEntry, before []Storage) *pb.StorageEntry {
	i := slices.IndexFunc(before, func(s Storage) bool { return s.Entry.GetRootId() == e.GetRootId() })
	if i < 0 || e.GetError() == nil || e.GetProfile() != nil {
		return e
	}
	e = proto.CloneOf(e)
	e.Profile, e.Publishing = before[i].Entry.GetProfile(), before[i].Entry.GetPublishing()
	return e
}

func replaceStorage(tx *store.Tx, daemonNo int64, entries []*pb.StorageEntry) error {
	before, err := SelectStorage(tx, daemonNo)
	if err != nil {
		return err
	}
	if err := tx.Do(`DELETE FROM daemon_storage WHERE daemon_no = ?`, daemonNo); err != nil {
		return err
	}
	for _, e := range entries {
		e = withKnownTraits(e, before)
		if err := tx.Do(`INSERT INTO daemon_storage (daemon_no, root_id, entry, seen_at) VALUES (?, ?, ?, ?)
			ON CONFLICT DO UPDATE SET entry = excluded.entry`, daemonNo, e.GetRootId(), archive.Column(&e), tx.Now()); err != nil {
			return err
		}
	}
	return recordStorage(tx, daemonNo, entries)
}

// absentFree selects the resources that may go: absent, and named by no active job.
const absentFree = `SELECT r.resource_no FROM daemon_resources r WHERE r.absent = 1
	AND NOT EXISTS (SELECT 1 FROM archive_reservations v WHERE v.released_at IS NULL AND v.daemon_no = r.daemon_no
		AND (v.kind = 'resource' AND v.name = r.resource_id OR v.kind = 'infohash_v1' AND v.name = r.infohash_v1
			OR v.kind = 'infohash_v2' AND v.name = r.infohash_v2 OR v.kind = 'tree' AND v.name = r.tree))
	ORDER BY r.resource_no LIMIT ?`

// pruneAbsent deletes up to limit absent resources that no active job reserves, with their trees.
// One tree a transaction at most: its chunks may be many.
func pruneAbsent(tx *store.Tx, limit int) (int64, error) {
	numbers, err := store.Column[int64](tx, absentFree, limit)
	if err != nil {
		return 0, err
	}
	var gone int64
	for _, no := range numbers {
		var tree int64
		_, err := store.Found(tx.QueryRow(`SELECT t.request_no FROM content_trees t JOIN daemon_resources r
			ON r.daemon_no = t.daemon_no AND r.resource_id = t.resource_id WHERE r.resource_no = ?`, no).Scan(&tree))
		if err != nil {
			return gone, err
		}
		if tree != 0 {
			if err := tx.Do(`DELETE FROM content_trees WHERE request_no = ?`, tree); err != nil {
				return gone, err
			}
			if err := tx.Do(`DELETE FROM inventory_requests WHERE request_no = ?`, tree); err != nil {
				return gone, err
			}
		}
		if err := tx.Do(`DELETE FROM daemon_resources WHERE resource_no = ?`, no); err != nil {
			return gone, err
		}
		gone++
		if tree != 0 {
			break
		}
	}
	return gone, nil
}
