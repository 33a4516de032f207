package task

import (
	"strings"

	"github.com/google/uuid"

	"signalbox/store"
)

// UndoneAs names the count of Undone that a task belongs to. It appears in the API.
type UndoneAs string

// The counts whose tasks Filter.Undone selects.
const (
	AsNotDone       UndoneAs = "not_done"
	AsMayNotBeDone  UndoneAs = "may_not_be_done"
	AsSentAgain     UndoneAs = "seems_sent_again"
	AsOpenWorkflow  UndoneAs = "workflow_not_continued"
	AsMaybeWorkflow UndoneAs = "workflow_may_be_unfinished"
)

// Label is the count in words.
func (a UndoneAs) Label() string { return strings.ReplaceAll(string(a), "_", " ") }

// Listed counts the tasks that Filter.Undone selects in the group.
func (u Undone) Listed() int { return u.NotDone() + u.inDoubt() + u.tasks[TaskResent] + u.steps.Steps }

// ListCommand lists those tasks; "" if there are none.
func (u Undone) ListCommand(group uuid.UUID, project string) string {
	if u.Listed() == 0 && !u.isCut {
		return ""
	}
	return "signalbox tasks list --undone --failure " + group.String() + " --project " + project
}

// as takes the counts of a single task, so that a list cannot disagree with the counts of a group.
func (u Undone) as() UndoneAs {
	switch {
	case u.NotDone() > 0:
		return AsNotDone
	case u.inDoubt() > 0:
		return AsMayNotBeDone
	case u.tasks[TaskResent] > 0:
		return AsSentAgain
	case u.steps.Likely > 0:
		return AsMaybeWorkflow
	case u.steps.Steps > 0:
		return AsOpenWorkflow
	}
	return ""
}

// keepUndone narrows a part of a search to its undone tasks. Work that has failed several times is listed as its latest failure.
func (s *taskSearch) keepUndone(q store.Where) (store.Where, error) {
	failed, numbers, err := selectOpenFailures(s.tx, q, s.filter.Failure)
	if err != nil {
		return q, err
	}
	verdicts, err := judgeUndone(s.tx, failed)
	if s.undone == nil {
		s.undone = map[uuid.UUID]UndoneAs{}
	}
	kept := []int64{}
	for i, as := range verdicts {
		if as != "" {
			s.undone[failed[i].id] = as
			kept = append(kept, numbers[i])
		}
	}
	return tasksNumbered(kept), err
}

// judgeUndone returns, for each task, the count that it belongs to; "" if its work is done or was cancelled.
func judgeUndone(tx store.Reader, failed []groupMember) ([]UndoneAs, error) {
	if err := markResentMembers(tx, failed); err != nil {
		return nil, err
	}
	work, err := workOfMembers(tx, failed)
	if err != nil {
		return nil, err
	}
	verdicts := make([]UndoneAs, len(failed))
	for i, t := range failed {
		u := Undone{Unretried: unretriedAmong(failed[i:i+1], 1), retries: OutcomeCounts{}}
		if t.retries == Retried {
			u.addRetried(t, work[i])
		}
		verdicts[i] = u.as()
		if t.retries == TaskRedelivered || t.retries == TaskPrefetched || t.retries == NotRetried && t.mayHaveRun {
			verdicts[i] = AsMayNotBeDone
		}
	}
	return verdicts, nil
}

// undoneRow is a row of a list that can say why it is undone.
type undoneRow interface{ markUndone(map[uuid.UUID]UndoneAs) }

func (t *Task) markUndone(all map[uuid.UUID]UndoneAs)  { t.Undone = all[t.ID] }
func (b *Brief) markUndone(all map[uuid.UUID]UndoneAs) { b.Undone = all[b.ID] }
