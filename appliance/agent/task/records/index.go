package records

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/postings"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/agent/task/words"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// The search index divides a project's tasks by id into segments, and is built behind ingest. It is never updated in place:
// searches read the tasks that have changed since beside it, until they are so many that the segment is built again. A deletion
// makes the segment stale, and searches scan it until the next round.

const (
	// segmentTasks balances the lookups of a search, one for each segment, against the scan of a stale one.
	segmentTasks = 4096
	// segmentBytes of text end a segment sooner, which bounds the memory and the transaction that build it.
	segmentBytes = 4 << 20
	// commonShare: when more than one task in so many has a word or a label, a scan soon fills a page, and they are not listed.
	commonShare = 16
	// changedShare: when more than one task in so many has changed, a rebuild costs less than reading them in every search.
	changedShare = 64
)

// segment is a row of task_segments. Number 0 is the tail: the tasks after a project's last segment.
type segment struct {
	no, projectNo int64
	ids           idRange
	indexed       bool
	changes       int // its tasks in task_segment_changes

	firstID                     uuid.UUID
	oldestAt, newestAt          time.Time
	firstActiveAt, lastActiveAt time.Time
	tasks                       int
	baseNo                      int64
}

// indexer is where a round stands. It passes each segment once, so one that keeps changing cannot hold up the others.
type indexer struct {
	segmentTasks int

	mu        sync.Mutex
	projectNo int64
	after     uuid.UUID
}

// IndexTasks builds the next segment that is new, stale or much changed, and returns the number of its tasks. more is false at the end of a
// round over all projects. The work is done beside the writer, and discarded if a task of the segment changes meanwhile.
func (r *Service) IndexTasks(ctx context.Context) (indexed int, more bool, err error) {
	x := &r.indexer
	x.mu.Lock()
	defer x.mu.Unlock()
	seg, err := store.Get(ctx, r.st, x.next)
	if err != nil || seg == nil {
		x.projectNo, x.after = 0, uuid.Nil
		return 0, false, err
	}
	x.projectNo, x.after = seg.projectNo, seg.ids.upTo
	if err := r.st.Update(ctx, "begin task segment", func(tx *store.Tx) error { return beginSegment(tx, seg) }); err != nil {
		return 0, false, err
	}
	b := segmentBuilder{segment: seg, listed: x.segmentTasks / commonShare, labels: map[string]*labelSummary{}}
	if err := r.st.View(ctx, func(tx store.Reader) error { return eachTaskToIndex(tx, seg, b.add) }); err != nil {
		return 0, false, err
	}
	b.encode()
	err = r.st.Update(ctx, "index tasks", func(tx *store.Tx) (err error) {
		indexed, err = storeSegment(tx, &b)
		return err
	})
	return indexed, err == nil, err
}

// next returns nil when the round has nothing left.
func (x *indexer) next(tx store.Reader) (*segment, error) {
	projects, err := task.SelectRetention(tx)
	if err != nil {
		return nil, err
	}
	for _, p := range projects { // ascending by number
		var after uuid.UUID
		switch {
		case p.ProjectNo < x.projectNo:
			continue
		case p.ProjectNo == x.projectNo:
			after = x.after
		}
		ids, err := rangeToIndex(tx, p.ProjectNo, after, x.segmentTasks/changedShare)
		if err != nil {
			return nil, err
		}
		if ids.upTo, err = endOfSegment(tx, p.ProjectNo, ids, x.segmentTasks); err != nil {
			return nil, err
		}
		if ids.upTo != uuid.Max {
			return &segment{projectNo: p.ProjectNo, ids: ids}, nil
		}
	}
	return nil, nil
}

// allTasks is the label that every task has.
const allTasks = ""

// labelsOf are the filter's conditions that the index has totals for. The state comes last.
func labelsOf(f *task.Filter) (labels []string) {
	add := func(prefix, value string) {
		if value != "" {
			labels = append(labels, prefix+value)
		}
	}
	if f.Failure != uuid.Nil {
		labels = append(labels, groupLabel(f.Failure))
	}
	add("name:", f.Name)
	add("worker:", f.Worker)
	add("queue:", f.Queue)
	add("priority:", f.Priority)
	if hasStateLabel(f) {
		add(stateLabel, f.State)
	} else {
		add(stateLabel, task.StoredState(f.State))
	}
	return labels
}

// hasStateLabel is false for the states that select a part of another's label.
func hasStateLabel(f *task.Filter) bool {
	return f.State != task.MayNotHaveRun && f.State != task.AllLost && f.State != task.NotLost
}

// labelsOfTask are those of the task whose values the filter names, without its failure groups.
func labelsOfTask(f *task.Filter) []string {
	labels := append(labelsOf(f), allTasks)
	if task.IsMissing(f.State) {
		labels = append(labels, stateLabel+task.Started)
	}
	return labels
}

const stateLabel = "state:"

// lastActive is the label that ranks tasks by SQLActiveAt, in microseconds, in place of their run time. With it, a few
// tasks that waited for days do not make searches of those days scan their segment.
const lastActive = "active"

func groupLabel(id uuid.UUID) string { return "failure:" + id.String() }

// indexedTask is what the index takes from a task.
type indexedTask struct {
	taskText
	id        uuid.UUID
	createdAt time.Time
	activeAt  time.Time
	runtimeMS int64
	state     string // as totals count it
	labels    []string
}

type labelSummary struct {
	states  map[string]int64
	runs    []postings.Run
	slowest []byte
}

type segmentBuilder struct {
	*segment
	listed int // tasks of one word or label, at most
	labels map[string]*labelSummary
	chunks []postings.Chunk

	offsets     []int64  // of each task's number from baseNo
	occurrences []uint64 // a word's hash, then its task's position in offsets
	text        words.Text
}

// add takes the tasks in order of id.
func (b *segmentBuilder) add(t *indexedTask) {
	if b.tasks == 0 {
		b.firstID, b.baseNo, b.oldestAt = t.id, t.no, t.createdAt
	}
	b.oldestAt = clock.Earlier(b.oldestAt, t.createdAt)
	b.newestAt = clock.Later(b.newestAt, t.createdAt)
	offset := t.no - b.baseNo
	for _, label := range t.labels {
		b.addLabel(label, t.state, postings.Run{Task: offset, RuntimeMS: t.runtimeMS})
	}
	if b.firstActiveAt.IsZero() || t.activeAt.Before(b.firstActiveAt) {
		b.firstActiveAt = t.activeAt
	}
	b.lastActiveAt = clock.Later(b.lastActiveAt, t.activeAt)
	b.addLabel(lastActive, t.state, postings.Run{Task: offset, RuntimeMS: t.activeAt.UnixMicro()})
	b.text = t.appendWords(b.text[:0])
	keys := retry.IndexKeys(t.name, []byte(t.json[0]), []byte(t.json[1]))
	for _, hash := range slices.AppendSeq(keys, b.text.Hashes()) {
		b.occurrences = append(b.occurrences, uint64(hash)<<32|uint64(b.tasks))
	}
	b.offsets = append(b.offsets, offset)
	b.tasks++
}

func (b *segmentBuilder) addLabel(label, state string, run postings.Run) {
	summary := b.labels[label]
	if summary == nil {
		summary = &labelSummary{states: map[string]int64{}}
		b.labels[label] = summary
	}
	summary.states[state]++
	summary.runs = append(summary.runs, run)
}

func (b *segmentBuilder) encode() {
	for _, summary := range b.labels {
		slices.SortFunc(summary.runs, func(x, y postings.Run) int { return cmp.Compare(y.RuntimeMS, x.RuntimeMS) })
		summary.slowest = postings.EncodeRuns(summary.runs, b.listed)
	}
	slices.Sort(b.occurrences)
	var tasks []int64
	for rest := slices.Compact(b.occurrences); len(rest) > 0; tasks = tasks[:0] {
		hash := rest[0] >> 32
		for ; len(rest) > 0 && rest[0]>>32 == hash; rest = rest[1:] {
			tasks = append(tasks, b.offsets[uint32(rest[0])])
		}
		if len(tasks) > b.listed {
			tasks = tasks[:0]
		}
		b.chunks = postings.AppendWord(b.chunks, uint32(hash), tasks)
	}
}
