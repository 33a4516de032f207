package retry

import (
	"maps"
	"slices"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task/postings"
	"signalbox/store"
)

// twinSearch finds the tasks that may be the same work as some calls. It takes the segments of the search index from the newest.
type twinSearch struct {
	tx        store.Reader
	projectNo int64
	names     []string
	wanted    map[uint32]*wantedKey
	// samples has a task for each name that is read whole in that task's segment, to tell whether its arguments vary at all.
	samples map[string]uuid.UUID
	found   []int64
}

type wantedKey struct {
	name string
	left int // tasks; with more of them, the key does not identify the work
}

// segment has the tasks with ids in (after, upTo].
type segment struct {
	no, baseNo  int64
	after, upTo uuid.UUID
	isIndexed   bool
}

func newTwinSearch(tx store.Reader, calls ...call) *twinSearch {
	s := &twinSearch{tx: tx, projectNo: calls[0].ProjectNo, wanted: map[uint32]*wantedKey{}}
	for _, c := range calls {
		if !slices.Contains(s.names, c.name) {
			s.names = append(s.names, c.name)
		}
		for _, key := range c.twinKeys() {
			s.wanted[key] = &wantedKey{c.name, c.maxSends() + 1}
		}
	}
	return s
}

// numbersAfter returns all twins after an id, and possibly other tasks.
func (s *twinSearch) numbersAfter(after uuid.UUID) ([]int64, error) {
	segments, err := store.All(s.tx, func(row *store.Row) (seg segment, err error) {
		err = row.Scan(&seg.no, &seg.baseNo, &seg.upTo, &seg.isIndexed)
		return seg, err
	}, `SELECT segment_no, base_no, last_id, state = 'indexed' FROM task_segments WHERE project_no = ? AND last_id > ? ORDER BY last_id`,
		s.projectNo, after)
	if err != nil {
		return nil, err
	}
	segments = append(segments, segment{upTo: uuid.Max})
	for i := range segments {
		segments[i].after, after = after, segments[i].upTo
	}
	keys := slices.Sorted(maps.Keys(s.wanted))
	for _, seg := range slices.Backward(segments) {
		unlisted := s.names
		if seg.isIndexed {
			if unlisted, err = s.lookUp(seg, keys); err != nil {
				return nil, err
			}
		}
		if err := s.scan(seg, unlisted); err != nil {
			return nil, err
		}
	}
	return s.found, nil
}

// lookUp adds the tasks that the index lists under the sorted keys, and those that have changed since it was built.
// It returns the names for which that is not enough.
func (s *twinSearch) lookUp(seg segment, keys []uint32) (unlisted []string, err error) {
	for name, id := range s.samples {
		if byID(seg.after, id) < 0 && byID(id, seg.upTo) <= 0 {
			unlisted = append(unlisted, name)
		}
	}
	take := func(key uint32, offsets []int64) {
		w := s.wanted[key]
		if w == nil || w.left <= 0 {
			return
		}
		if len(offsets) == 0 {
			unlisted, w.left = append(unlisted, w.name), 0
		}
		w.left -= len(offsets)
		for _, offset := range offsets {
			s.found = append(s.found, seg.baseNo+offset)
		}
	}
	for len(keys) > 0 {
		var lastKey int64
		var chunk []byte
		err := s.tx.QueryRow(`SELECT last_hash, chunk FROM task_segment_words WHERE segment_no = ? AND last_hash >= ? ORDER BY last_hash LIMIT 1`,
			seg.no, int64(keys[0])).Scan(&lastKey, &chunk)
		if store.NoRowIsZero(err) != nil {
			return nil, err
		}
		if chunk == nil {
			break
		}
		if !postings.EachWord(chunk, take) {
			return s.names, nil
		}
		for len(keys) > 0 && int64(keys[0]) <= lastKey {
			keys = keys[1:]
		}
	}
	changed, err := store.Column[int64](s.tx, `SELECT task_no FROM task_segment_changes WHERE segment_no = ?`, seg.no)
	s.found = append(s.found, changed...)
	return unlisted, err
}

func (s *twinSearch) scan(seg segment, names []string) error {
	if len(names) == 0 {
		return nil
	}
	list, err := store.JSONText(names)
	if err != nil {
		return err
	}
	numbers, err := store.Column[int64](s.tx, `SELECT task_no FROM tasks WHERE project_no = ? AND id > ? AND id <= ?
AND +name IN (SELECT value FROM json_each(?))`, s.projectNo, seg.after, seg.upTo, list)
	s.found = append(s.found, numbers...)
	return err
}
