package command

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/google/uuid"

	"signalbox/appliance/agent/action"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/appliance/kit/truncate"
	"signalbox/store"
)

// maxTargetID is the longest target_id that is stored (agents E.1). The agent acts on the payload, so a longer
// one is cut.
const maxTargetID = 200

// CheckKey refuses an idempotency key that cannot be stored; nil is none.
func CheckKey(key *string) error {
	if key == nil {
		return nil
	}
	if n := utf8.RuneCountInString(*key); n < 1 || n > 200 || !utf8.ValidString(*key) || strings.ContainsRune(*key, 0) {
		return fault.Field("idempotency_key", "must have 1 to 200 characters")
	}
	return nil
}

// draft is a request that passed every check which needs no database.
type draft struct {
	req      IssueRequest
	spec     *action.Spec
	doc      *rawjson.Doc // the request's payload
	targetID *string
	engine   string // inferred from the target, where the payload names none

	exact   bool // see chooseMethod
	refusal error

	// derived are payload fields that we filled in from what we know now: a repeat of the request may meet other values.
	derived      []string
	rejectedKeys []string // bulk-retry filter keys that were dropped
}

// newDraft checks a request against the actions table. The caller releases doc.
func newDraft(r IssueRequest) (*draft, error) {
	spec, ok := action.Lookup(r.Action)
	if !ok {
		return nil, fault.Field("action", "is unknown")
	}
	if err := CheckKey(r.IdempotencyKey); err != nil {
		return nil, err
	}
	payload := r.Payload
	if len(payload) == 0 {
		payload = []byte("{}")
	}
	doc, err := rawjson.Parse(payload)
	if err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "payload: must be a JSON object").With("field", "payload")
	}
	d := &draft{req: r, spec: spec, doc: doc}
	if err := d.check(); err != nil {
		doc.Release()
		return nil, err
	}
	return d, nil
}

func (d *draft) check() error {
	if err := d.spec.Check(d.doc.Root()); err != nil {
		return err
	}
	if d.req.TargetType != "" && d.req.TargetType != d.spec.TargetType {
		return fault.Field("target_type", "must be %s for %s", d.spec.TargetType, d.spec.Name)
	}
	natural := d.naturalTarget()
	switch given := d.req.TargetID; {
	case given == nil:
		d.targetID = natural
	case d.spec.Name == "bulk_retry":
		return fault.Field("target_id", "must be null for %s", d.spec.Name)
	case !utf8.ValidString(*given) || strings.ContainsRune(*given, 0) || utf8.RuneCountInString(*given) > maxTargetID:
		return fault.Field("target_id", "must have at most %d characters", maxTargetID)
	case natural != nil && *given != *natural:
		return fault.Field("target_id", "must agree with the payload: %q", *natural)
	default:
		d.targetID = given
	}
	return nil
}

// naturalTarget is the target_id that the payload implies; nil when it implies none.
func (d *draft) naturalTarget() *string {
	root := d.doc.Root()
	var id string
	switch d.spec.TargetField {
	case "":
		return nil
	case "task":
		engine, _ := root.Get("engine").Str()
		taskID, _ := root.Get("task_id").Str()
		id = engine + ":" + taskID
	default:
		s, ok := root.Get(d.spec.TargetField).Str()
		if !ok {
			return nil
		}
		id = s
	}
	return new(truncate.Runes(id, maxTargetID))
}

// retryEngine is the engine whose retry contract the receiver must state; "" outside the retry family.
func (d *draft) retryEngine() string {
	if !d.spec.RetryFamily {
		return ""
	}
	return action.Engine(d.doc.Root())
}

// normalise makes the canonical payload that is stored: defaults filled in, inputs of ours replaced by what the agent
// is given.
func (c *Commands) normalise(tx store.Reader, d *draft, target *Agent) ([]byte, error) {
	root := d.doc.Root()
	set := map[string][]byte{}
	for i := range d.spec.Fields {
		f := &d.spec.Fields[i]
		if f.Default != "" && root.Get(f.Name).IsAbsent() {
			set[f.Name] = []byte(f.Default)
		}
	}
	if d.engine != "" {
		set["engine"], d.derived = rawjson.AppendString(nil, d.engine), []string{"engine"}
	}
	drop := ""
	switch d.spec.Name {
	case "retry_task":
		if err := d.describeTask(tx, target.ProjectNo, set); err != nil {
			return nil, err
		}
	case "purge_queue":
		if !target.IsServer { // which compares the depths itself
			drop = "observed_depth"
			c.confirmPurge(d, target, set)
		}
	case "bulk_retry":
		priorities, err := d.taskPriorities(tx, target.ProjectNo)
		if err != nil {
			return nil, err
		}
		set["filter"] = d.keepFilter(priorities)
	}
	return rawjson.AppendCanonicalObject(nil, root, drop, members(set)), nil
}

// describeTask adds what a retry tells the agent beside the request: the absolute time, and what is known of the task.
func (d *draft) describeTask(tx store.Reader, projectNo int64, set map[string][]byte) error {
	root := d.doc.Root()
	if delay, ok := root.Get("eta_seconds").Int64(); ok {
		set["eta"] = strconv.AppendInt(nil, tx.Now().Unix()+delay, 10)
		if delay == 0 && action.Engine(root) != "celery" { // the other agents take even 0 for a delay, which they refuse or mishandle
			set["eta"], set["eta_seconds"] = []byte("null"), []byte("null")
		}
	}
	for _, name := range [...]string{"task_name", "original_had_args", "priority"} {
		if root.Get(name).IsAbsent() {
			d.derived = append(d.derived, name)
		}
	}
	if len(d.derived) == 0 {
		return nil
	}
	engine, _ := root.Get("engine").Str()
	taskID, _ := root.Get("task_id").Str()
	task, err := selectTask(tx, projectNo, engine, taskID)
	if err != nil {
		return store.NoRowIsZero(err)
	}
	for _, name := range d.derived {
		switch name {
		case "task_name":
			// The agent finds the name where it finds the arguments: in the result backend.
			if !task.NameMayBeLabel || !root.Get("override_args").IsAbsent() || !root.Get("override_kwargs").IsAbsent() {
				set[name] = rawjson.AppendString(nil, truncate.Runes(task.Name, 500))
			}
		case "original_had_args":
			set[name] = strconv.AppendBool(nil, task.HadArgs)
		case "priority":
			set[name] = appendOptional(nil, optional.Of(task.retryPriority(engine)))
		}
	}
	return nil
}

// confirmPurge computes the confirmation from the depth the operator saw (agents A.5).
func (c *Commands) confirmPurge(d *draft, target *Agent, set map[string][]byte) {
	root := d.doc.Root()
	depth, ok := root.Get("observed_depth").Int64()
	if !ok || !root.Get("confirm_token").IsAbsent() || c.opts.PurgeToken == nil {
		return
	}
	queue, _ := root.Get("queue").Str()
	set["confirm_token"] = rawjson.AppendString(nil, c.opts.PurgeToken(target.ProjectID, queue, depth))
}

// keepFilter is the canonical bulk-retry filter of accepted keys, with the tasks' priorities unless nil; it notes the other keys.
func (d *draft) keepFilter(priorities []byte) []byte {
	keep := map[string][]byte{}
	if priorities != nil {
		keep[taskPrioritiesKey] = priorities
	}
	filter := d.doc.Root().Get("filter")
	d.rejectedKeys = action.OtherKeys(filter, action.FilterKeys)
	for _, key := range action.FilterKeys {
		if filter.Has(key) {
			keep[key] = filterValue(key, filter.Get(key))
		}
	}
	return rawjson.AppendCanonicalObject(nil, rawjson.Value{}, "", members(keep))
}

// filterValue is a member of a bulk filter as the agent gets it. A time in a spelling that the agent protocol does not
// have is rewritten.
func filterValue(name string, v rawjson.Value) []byte {
	if text, _ := v.Str(); name == "since" || name == "until" {
		_, notProtocol := rawjson.ParseTimeOrUTC(text)
		if at, err := input.Time(text); err == nil && notProtocol != nil {
			return rawjson.AppendString(nil, rawjson.FormatTime(at))
		}
	}
	return rawjson.AppendCanonical(nil, v)
}

// matches compares a repeat with the stored command (agents E.8, case 1). A fire is the same when its target
// is: another agent may take it over.
func (d *draft) matches(stored Command, payload []byte, target Agent) bool {
	switch {
	case stored.Action != d.spec.Name || stored.TargetType != d.spec.TargetType || optional.Value(stored.TargetID) != optional.Value(d.targetID):
		return false
	case d.spec.Name == "schedule.fire":
		return true
	case stored.AgentNo != target.No && d.req.AgentID != uuid.Nil && !stored.ByServer:
		return false
	}
	return bytes.Equal(comparablePayload(stored.Payload, d.derived), comparablePayload(payload, d.derived))
}

// comparablePayload is a payload without what may differ between two spellings of one request: fired_at, the absolute time
// made from eta_seconds, and the fields we filled in.
func comparablePayload(payload []byte, derived []string) []byte {
	root, set := Parsed(payload), map[string][]byte{}
	if !root.Get("eta_seconds").IsAbsent() {
		set["eta"] = []byte("null")
	}
	if filter := root.Get("filter"); !filter.Get(taskPrioritiesKey).IsAbsent() {
		set["filter"] = rawjson.AppendCanonicalObject(nil, filter, taskPrioritiesKey, nil)
	}
	for _, name := range derived {
		set[name] = []byte("null")
	}
	return rawjson.AppendCanonicalObject(nil, root, "fired_at", members(set))
}
