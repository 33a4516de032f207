package task

import (
	"bytes"
	"time"

	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/redact"
	"signalbox/store"
)

// lossMarks are left by redaction, by the agent's limit on strings, and by Celery's limits on the length and depth of a repr.
var lossMarks = [...]string{redact.MaskPrefix, " more bytes truncated]", `..."`, `"Ellipsis"`}

// WholeArguments reports whether both parts were recorded and show no sign of having been masked or cut.
func WholeArguments(args, kwargs []byte) bool {
	for _, mark := range lossMarks {
		if bytes.Contains(args, []byte(mark)) || bytes.Contains(kwargs, []byte(mark)) {
			return false
		}
	}
	return bytes.HasPrefix(args, []byte("[")) && bytes.HasPrefix(kwargs, []byte("{"))
}

// CanRepeatArguments reports whether a retry can be given the task's recorded arguments.
func (t *Task) CanRepeatArguments() bool { return t.Sealed != nil || WholeArguments(t.Args, t.Kwargs) }

// RecordOfArguments returns the task whose record has the arguments of this one; zero if there is none. A retry that no worker
// has received, as when the broker has lost it, has those of the task that it repeats.
func (t RetryTarget) RecordOfArguments(tx store.Reader) (Task, error) {
	for range maxRetries {
		record, err := Select(tx, t.ProjectNo, t.Engine, t.TaskID)
		if err != nil || record.ReceivedAt != nil || record.StartedAt != nil || record.CanRepeatArguments() {
			return record, store.NoRowIsZero(err)
		}
		made, err := RetryThatMade(tx, t.ProjectNo, t.Engine, t.TaskID)
		if made == nil || err != nil || made.idWasReused {
			return Task{}, err
		}
		if given, err := retryGaveArguments(tx, made.ID); err != nil || given {
			return Task{}, err
		}
		t.TaskID = made.TaskID
	}
	return Task{}, nil
}

// sealArguments keeps an encrypted copy of arguments that would serve a retry but for a secret inside a string. A value under the
// name of a secret is never kept, because agents leave out most of those themselves.
func (d *eventDecoder) sealArguments(ev *ingestEvent, data rawjson.Value) {
	if ev.task.Args == nil || ev.task.Kwargs == nil || engine.Of(ev.Engine).Retry == engine.NoRetry {
		return
	}
	args, kwargs := data.Get("args"), data.Get("kwargs")
	if !WholeArguments(args.Raw(), kwargs.Raw()) || d.redact.HasSecretKey(args) || d.redact.HasSecretKey(kwargs) {
		return
	}
	shown := argument.Values{"args": ev.task.Args, "kwargs": ev.task.Kwargs}
	reported := argument.Values{"args": args.Raw(), "kwargs": kwargs.Raw()}
	ev.task.Sealed = d.arguments.Seal(d.peer.ProjectID, shown, reported)
}

// NoteKeptArguments dates the worker's keeping of arguments, because tasks that failed earlier do not benefit. last may be nil.
func (r *WorkerReport) NoteKeptArguments(last *WorkerReport, now time.Time) {
	switch {
	case !r.KeepsArguments:
	case last != nil && last.KeepsArgumentsSince != 0:
		r.KeepsArgumentsSince = last.KeepsArgumentsSince
	default:
		r.KeepsArgumentsSince = now.Add(-time.Duration(r.Uptime) * time.Second).UnixMicro()
	}
}

// ChangedArgumentsAdvice follows the news that a retry got different arguments.
const ChangedArgumentsAdvice = "The likely cause: the task changed its arguments before Celery stored them. " +
	"Check what the retry did, and " + AddTheModule + "."

// changedArguments has sentences about the retries, to or from t, for which hasChangedArguments holds.
func changedArguments(tx store.Reader, projectNo int64, t *Task) (sentences []string, err error) {
	if t.Engine != engine.Celery {
		return nil, nil
	}
	retries, err := retriesOf(tx, projectNo, t.Engine, t.TaskID, maxRetries)
	if err != nil {
		return nil, err
	}
	made, err := RetryThatMade(tx, projectNo, t.Engine, t.TaskID)
	if err != nil {
		return nil, err
	}
	if made != nil {
		retries = append(retries, *made)
	}
	for _, r := range retries {
		switch changed, err := r.hasChangedArguments(tx, projectNo); {
		case err != nil:
			return nil, err
		case changed && r.TaskID == t.TaskID:
			sentences = append(sentences, "Its retry celery:"+r.NewTaskID+" got different arguments, although none were given.")
		case changed:
			sentences = append(sentences, "It is a retry of celery:"+r.TaskID+", but got different arguments, although none were given.")
		}
	}
	if len(sentences) > 0 {
		sentences = append(sentences, ChangedArgumentsAdvice)
	}
	return sentences, nil
}

// GotChangedArguments reports whether the task is a retry for which hasChangedArguments holds.
func (t RetryTarget) GotChangedArguments(tx store.Reader) (bool, error) {
	if t.Engine != engine.Celery {
		return false, nil
	}
	made, err := RetryThatMade(tx, t.ProjectNo, t.Engine, t.TaskID)
	if made == nil || err != nil {
		return false, err
	}
	return made.hasChangedArguments(tx, t.ProjectNo)
}

// hasChangedArguments reports whether the Celery task that a retry made has other arguments than the original, although nobody gave any.
func (r *RetryCommand) hasChangedArguments(tx store.Reader, projectNo int64) (bool, error) {
	if r.idWasReused || r.Exact {
		return false, nil
	}
	var tasks [2]Task
	for i, id := range [...]string{r.TaskID, r.NewTaskID} {
		t, err := Select(tx, projectNo, engine.Celery, id)
		if err != nil || !t.CanRepeatArguments() {
			return false, store.NoRowIsZero(err)
		}
		tasks[i] = t
	}
	if !differ(tasks[0].Args, tasks[1].Args) && !differ(tasks[0].Kwargs, tasks[1].Kwargs) {
		return false, nil
	}
	given, err := retryGaveArguments(tx, r.ID)
	return !given, err
}

// differ ignores the order of keys, which a result backend need not keep.
func differ(a, b []byte) bool {
	a, errA := rawjson.Canonical(a)
	b, errB := rawjson.Canonical(b)
	return errA == nil && errB == nil && !bytes.Equal(a, b)
}
