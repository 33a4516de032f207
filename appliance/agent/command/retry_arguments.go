package command

import (
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// Celery keeps the arguments of a task only with result_extended, which is off by default, and no agent reports the setting.
// Events carry arguments too, but as JSON and redacted. So a retry asks for the original ones first, and uses the recorded ones
// only when the agent has refused, they look whole, and the request allows it.

// fieldRecorded is the field of a retry that allows it.
const fieldRecorded = "recorded_arguments"

// WhenArgumentsAreKept names every condition, because no agent reports which of them is not met.
const WhenArgumentsAreKept = "Celery keeps a task's arguments only with result_extended = True and without ignore_result, until " +
	"result_expires; for a task that has not ended, such as a lost one, it also needs task_track_started = True"

// LacksArguments reports whether an agent's error says that it queued nothing because the original arguments are gone.
func LacksArguments(errText string) bool {
	return strings.Contains(errText, "did not store the original arguments")
}

// checkUnmasked refuses a retry whose arguments were copied from a masked record. Every retry passes it, whoever issues it.
func checkUnmasked(payload rawjson.Value) error {
	return argument.In(payload.Raw()).CheckUnmasked()
}

// WithRecordedArguments adds the task's recorded arguments to the payload of a retry; nil when they are not whole.
func WithRecordedArguments(tx store.Reader, projectNo int64, payload []byte) ([]byte, error) {
	doc, err := rawjson.Parse(payload)
	if err != nil {
		return nil, fault.Wrap(fault.Internal, err, "payload of a retry is not JSON")
	}
	defer doc.Release()
	taskID, _ := doc.Root().Get("task_id").Str()
	t, err := task.Select(tx, projectNo, payloadEngine(doc.Root()), taskID)
	if err != nil || !task.WholeArguments(t.Args, t.Kwargs) {
		return nil, store.NoRowIsZero(err)
	}
	set := map[string][]byte{"override_args": t.Args, "override_kwargs": t.Kwargs}
	return rawjson.AppendCanonicalObject(nil, doc.Root(), fieldRecorded, members(set)), nil
}

// retryAsRecorded follows a retry that has just failed for want of arguments with one that has the recorded ones.
func (c *Commands) retryAsRecorded(tx *store.Tx, cmd Command) error {
	if cmd.Action != "retry_task" || !LacksArguments(optional.Value(cmd.Error)) {
		return nil
	}
	doc, err := rawjson.Parse(cmd.Payload)
	if err != nil {
		return fault.Wrap(fault.Internal, err, "stored payload of command %s is not JSON", cmd.ID)
	}
	defer doc.Release()
	if root := doc.Root(); !isTrue(root.Get(fieldRecorded)) || !root.Get("override_args").IsAbsent() {
		return nil
	}
	status, err := taskOf(cmd, doc.Root()).Status(tx)
	if err != nil || status.Cancelled {
		return err
	}
	payload, err := WithRecordedArguments(tx, cmd.ProjectNo, cmd.Payload)
	if payload == nil {
		return err
	}
	by := access.Principal{ID: optional.Value(cmd.IssuedBy), SourceIP: optional.Value(cmd.SourceIP)}
	_, err = c.IssueIn(tx, by, IssueRequest{ProjectNo: cmd.ProjectNo, AgentID: cmd.AgentID, Action: cmd.Action, Payload: payload,
		Timeout: cmd.Timeout})
	if fault.Is(err, fault.Invalid) || fault.Is(err, fault.Conflict) || fault.Is(err, fault.NotFound) {
		return nil // too large, say: the agent's error stands, and tells what is needed
	}
	return err
}
