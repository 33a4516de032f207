package queues

import (
	"context"
	"strings"

	"signalbox/commands/cli"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// shortTaskID is the length of the ids that the console shows. Fewer digits may well be the whole id of an unreported task.
const shortTaskID = 8

func (t TaskRef) looksShortened() bool {
	_, whole := cli.FullID(t.TaskID)
	return !whole && cli.HexPrefix.MatchString(strings.ReplaceAll(t.TaskID, "-", ""))
}

// onlyWholeID returns the task that a shortened id stands for, if it can be no other.
func onlyWholeID(ctx context.Context, s *cli.Scope, short TaskRef) (TaskRef, bool) {
	if len(short.TaskID) < shortTaskID {
		return TaskRef{}, false
	}
	found, complete := wholeIDs(ctx, s, short)
	if !complete || len(found) != 1 {
		return TaskRef{}, false
	}
	return found[0], true
}

// expandTaskID returns the whole id of the one task that a shortened id stands for. Any other id stays as it is, for the server to judge.
func expandTaskID(ctx context.Context, s *cli.Scope, given TaskRef) TaskRef {
	const longestShort = 31 // 32 digits are a whole UUID without its hyphens
	if short := given.split(); !short.looksShortened() || len(short.TaskID) < shortTaskID || len(short.TaskID) > longestShort {
		return given
	}
	found, err := FindTask(ctx, s, given)
	if err != nil {
		return given
	}
	return TaskRef{found.V.Engine, found.V.TaskID}
}

// expandTaskIDs does the same for a list, in place. An id keeps its ENGINE: in front.
func expandTaskIDs(ctx context.Context, s *cli.Scope, engine string, ids []string) {
	for i, id := range ids {
		given := TaskRef{engine, id}
		short, whole := given.split(), expandTaskID(ctx, s, given)
		if whole != given {
			ids[i] = strings.TrimSuffix(id, short.TaskID) + whole.TaskID
		}
	}
}

// needsWholeID refuses to send a shortened id: Celery would report success for revoking it.
func needsWholeID(short, whole TaskRef) error {
	return cli.NotFound("no task %s: use the full task id, as in %s", short, whole)
}

// wholeIDs finds tasks whose UUID begins as the given id does, and reports whether there can be no others.
func wholeIDs(ctx context.Context, s *cli.Scope, short TaskRef) (found []TaskRef, complete bool) {
	if !short.looksShortened() {
		return nil, true
	}
	tasks, more, err := cli.List[shape.Task](ctx, s, s.Path("tasks"), bind.Values(shape.TaskFilter{Search: short.TaskID}), 20)
	for _, t := range cli.Values(tasks) {
		_, isUUID := cli.FullID(t.TaskID)
		if isUUID && (short.Engine == "" || t.Engine == short.Engine) && strings.HasPrefix(t.TaskID, short.TaskID) {
			found = append(found, TaskRef{t.Engine, t.TaskID})
		}
	}
	return found, err == nil && more == nil
}
