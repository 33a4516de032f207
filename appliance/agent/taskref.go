package agent

import (
	"context"
	"slices"
	"strings"

	"github.com/google/uuid"

	"signalbox/appliance/fault"
	"signalbox/appliance/rawjson"
	"signalbox/store"
)

// publishedEngines are recognised in front of an id even before a task of theirs is stored.
var publishedEngines = []string{"celery", "rq", "dramatiq", "huey", "arq", "taskiq"}

// TaskRef identifies a task.
type TaskRef struct {
	ID     uuid.UUID // of its record; uuid.Nil when there is none
	Engine string    // "" when neither a record nor the caller tells it
	TaskID string
}

// Stored tells whether there is a record of the task.
func (r TaskRef) Stored() bool { return r.ID != uuid.Nil }

// ResolveTask reads a task's id in any form that is printed: ENGINE:TASK_ID, the bare TASK_ID, or the id of the record.
// engine may be "". A task without a record is no error, as its engine may know it all the same.
// Invalid when several engines have the id, or when it is that of another engine than the one given.
func ResolveTask(tx store.Reader, projectNo int64, engine, text string) (TaskRef, error) {
	if engine != "" { // first, because an engine's own ids may hold colons
		if ref, err := taskRefOf(tx, projectNo, engine, text); err != nil || ref.Stored() {
			return ref, err
		}
	}
	engines, err := taskEngines(tx, projectNo)
	if err != nil {
		return TaskRef{}, err
	}
	guess := TaskRef{Engine: engine, TaskID: text}
	var found TaskRef
	if head, tail, _ := strings.Cut(text, ":"); head != "" && tail != "" {
		if head == engine || slices.Contains(engines, head) || slices.Contains(publishedEngines, head) {
			guess = TaskRef{Engine: head, TaskID: tail}
			found, err = taskRefOf(tx, projectNo, head, tail)
		}
	} else if id, bad := uuid.Parse(text); bad == nil {
		found, err = taskRefByID(tx, projectNo, id)
	}
	if err == nil && !found.Stored() && engine == "" {
		found, err = taskOfAnyEngine(tx, projectNo, engines, text)
	}
	if err != nil {
		return TaskRef{}, err
	}
	if !found.Stored() {
		found = guess
	}
	if engine != "" && found.Engine != engine {
		return TaskRef{}, fault.Field("task_id", "is a task of %s, not of %s", found.Engine, engine)
	}
	return found, nil
}

func taskOfAnyEngine(tx store.Reader, projectNo int64, engines []string, taskID string) (found TaskRef, err error) {
	for _, engine := range engines {
		ref, err := taskRefOf(tx, projectNo, engine, taskID)
		switch {
		case err != nil:
			return TaskRef{}, err
		case ref.Stored() && found.Stored():
			return TaskRef{}, fault.Field("task_id", "is a task of several engines: write %s:%s or %s:%s", found.Engine, taskID, engine, taskID)
		case ref.Stored():
			found = ref
		}
	}
	return found, nil
}

// ResolveTasks applies ResolveTask to each text, in one snapshot.
func (r *Records) ResolveTasks(ctx context.Context, projectNo int64, texts []string) ([]TaskRef, error) {
	refs := make([]TaskRef, len(texts))
	return refs, r.st.View(ctx, func(tx store.Reader) (err error) {
		for i, text := range texts {
			if refs[i], err = ResolveTask(tx, projectNo, "", text); err != nil {
				return err
			}
		}
		return nil
	})
}

// storedTask reads the task that an id of any form stands for.
func storedTask(tx store.Reader, projectNo int64, engine, text string) (Task, error) {
	ref, err := ResolveTask(tx, projectNo, engine, text)
	if err != nil {
		return Task{}, err
	}
	return getTask(tx, projectNo, ref.Engine, ref.TaskID)
}

// resolved is the filter with its task as events name it. A bare id stays as it is, and matches in every engine.
func (f EventFilter) resolved(tx store.Reader, projectNo int64) (EventFilter, error) {
	if f.TaskID == "" {
		return f, nil
	}
	ref, err := ResolveTask(tx, projectNo, f.Engine, f.TaskID)
	if fault.Is(err, fault.Invalid) || ref.TaskID == f.TaskID {
		return f, nil
	}
	f.Engine, f.TaskID = ref.Engine, ref.TaskID
	return f, err
}

// resolveTargets rewrites the tasks or the worker of a request as the agent knows them. An engine revokes any text it is given,
// so an id in another form would end as completed and do nothing. What is malformed is left to the checks that follow.
func (c *Commands) resolveTargets(ctx context.Context, r *IssueRequest) error {
	spec, known := LookupAction(r.Action)
	doc, malformed := rawjson.Parse(r.Payload)
	if malformed != nil {
		return nil
	}
	defer doc.Release()
	if !known || len(r.Payload) > maxPayload {
		return nil
	}
	root, set := doc.Root(), map[string][]byte{}
	worker, _ := root.Get("worker_name").Str()
	var resolve func(tx store.Reader) error
	switch workerID, notID := uuid.Parse(worker); {
	case spec.TargetField == "task":
		resolve = func(tx store.Reader) error { return resolveOneTask(tx, r.ProjectNo, root, set) }
	case spec.Name == "bulk_retry":
		resolve = func(tx store.Reader) error { return resolveFilterTasks(tx, r.ProjectNo, root.Get("filter"), set) }
	case notID == nil:
		resolve = func(tx store.Reader) error {
			w, err := getWorker(tx, r.ProjectNo, workerID)
			if fault.Is(err, fault.NotFound) {
				return nil // RQ names its workers with UUIDs
			}
			set["worker_name"] = rawjson.AppendString(nil, w.Name)
			return err
		}
	default:
		return nil
	}
	if err := c.st.View(ctx, resolve); err != nil || len(set) == 0 {
		return err
	}
	r.Payload, r.TargetID = rawjson.AppendCanonicalObject(nil, root, "", members(set)), nil
	return nil
}

func resolveOneTask(tx store.Reader, projectNo int64, payload rawjson.Value, set map[string][]byte) error {
	engine, _ := payload.Get("engine").Str()
	text, _ := payload.Get("task_id").Str()
	if text == "" || engine == "" && !payload.Get("engine").IsAbsent() {
		return nil
	}
	ref, err := ResolveTask(tx, projectNo, engine, text)
	switch {
	case err != nil:
		return err
	case ref.Engine == "":
		return fault.Field("engine", "is required, because no task %s is known here", cutRunes(text, maxTargetID))
	case ref.Engine != engine || ref.TaskID != text:
		set["engine"], set["task_id"] = rawjson.AppendString(nil, ref.Engine), rawjson.AppendString(nil, ref.TaskID)
	}
	return nil
}

func resolveFilterTasks(tx store.Reader, projectNo int64, filter rawjson.Value, set map[string][]byte) error {
	if filter.Get("task_ids").IsAbsent() || checkBulkFilter(filter) != nil {
		return nil
	}
	given, _ := filter.Get("engine").Str()
	engine, changed := given, false
	var ids []string
	seen := map[string]bool{} // two forms of one id must not retry the task twice
	for _, v := range filter.Get("task_ids").Each() {
		text, _ := v.Str()
		ref, err := ResolveTask(tx, projectNo, engine, text)
		if err != nil {
			return err
		}
		engine, changed = ref.Engine, changed || ref.TaskID != text || ref.Engine != given || seen[ref.TaskID]
		if !seen[ref.TaskID] {
			seen[ref.TaskID] = true
			ids = append(ids, string(rawjson.AppendString(nil, ref.TaskID)))
		}
	}
	if changed {
		set["filter"] = rawjson.AppendCanonicalObject(nil, filter, "", []rawjson.Member{
			{Key: "engine", Value: appendOptional(nil, textOrNil(engine))}, {Key: "task_ids", Value: []byte("[" + strings.Join(ids, ",") + "]")}})
	}
	return nil
}
