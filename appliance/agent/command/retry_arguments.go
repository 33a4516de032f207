package command

import (
	"errors"
	"slices"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/action"
	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/optional"
	"signalbox/appliance/kit/rawjson"
	"signalbox/store"
)

// Celery keeps the arguments of a task only with result_extended, which is off by default, and no agent reports the setting.
// Events carry arguments too, but as JSON and redacted. So a retry asks for the original ones first, and uses the recorded ones
// only when the agent has refused, they look whole, and the request allows it.

// WhenArgumentsAreKept names every condition, because no agent reports which of them is not met.
const WhenArgumentsAreKept = "Celery keeps a task's arguments only with a result backend, result_extended = True and no " +
	"ignore_result, until result_expires; for a task that has not ended, such as a lost one, it also needs task_track_started = True"

// LacksArguments reports whether an agent's error says that it queued nothing because the original arguments are gone.
// The agent looks for the task's name in the same place, and first.
func LacksArguments(errText string) bool {
	return strings.Contains(errText, "did not store the original arguments") || strings.Contains(errText, "could not resolve task name")
}

// argumentsAreMasked replaces the agent's error, which blames result_extended even where that is on. LacksArguments holds for it.
const argumentsAreMasked = "cannot retry: the result backend did not store the original arguments, and the recorded ones are masked, " +
	"so they must be given with --args and --kwargs"

const (
	neverStarted   = "cannot retry: the task was never seen starting, so the result backend did not store the original arguments"
	enterArguments = ". Enter them, or send the task again from your application"
)

// ArgumentsNeverStored replaces the agent's error for a task that no worker was seen to start, and whose arguments were not recorded.
const ArgumentsNeverStored = neverStarted + enterArguments

// BlamesNoSetting reports whether an error for which LacksArguments holds has a better reason than WhenArgumentsAreKept.
func BlamesNoSetting(errText string) bool {
	return errText == neverStartedError(nil) ||
		slices.ContainsFunc(retry.Obstacles, func(obstacle error) bool { return errText == neverStartedError(obstacle) })
}

func neverStartedError(obstacle error) string {
	if obstacle == nil {
		return neverStarted + ". A retry with the recorded ones (--recorded-arguments) can do without them"
	}
	return neverStarted + obstacleSentence(obstacle) + enterArguments
}

// obstacleSentence follows another sentence; "" if there is nothing to tell.
func obstacleSentence(obstacle error) string {
	if obstacle == nil || errors.Is(obstacle, retry.ErrNotRecorded) {
		return ""
	}
	return ". The recorded arguments cannot be used: they are " + obstacle.Error()
}

// missingArgumentsError explains an agent's error for which LacksArguments holds.
func missingArgumentsError(tx store.Reader, cmd Command, agentsError *string) (string, error) {
	masked, err := recordIsMasked(tx, cmd)
	if err != nil || masked {
		return argumentsAreMasked, err
	}
	taskID, isOfTask := strings.CutPrefix(optional.Value(cmd.TargetID), "celery:")
	if !isOfTask {
		return *withAdvice(agentsError), nil
	}
	t, err := selectLookedUp(tx, cmd.ProjectNo, taskID)
	if err != nil {
		return "", err
	}
	recorded, err := retry.Target{ProjectNo: cmd.ProjectNo, Engine: engine.Celery, TaskID: taskID}.RecordedArguments(tx)
	if err != nil {
		return "", err
	}
	if t.neverStarted {
		return neverStartedError(recorded.Obstacle), nil
	}
	if recorded.Obstacle == nil && !isTrue(Parsed(cmd.Payload).Get(action.FieldRecorded)) {
		return *withAdvice(agentsError) + ". To retry with the arguments that Signalbox has recorded, add --recorded-arguments", nil
	}
	return *withAdvice(agentsError) + obstacleSentence(recorded.Obstacle), nil
}

// recordIsMasked reports whether the command is a retry that may use recorded arguments, but those have a mask that cannot be undone.
func recordIsMasked(tx store.Reader, cmd Command) (bool, error) {
	payload := Parsed(cmd.Payload)
	if cmd.Action != "retry_task" || !isTrue(payload.Get(action.FieldRecorded)) {
		return false, nil
	}
	t, err := taskOf(cmd, payload).RecordOfArguments(tx)
	return !t.CanRepeatArguments() && (argument.HasMask(t.Args) || argument.HasMask(t.Kwargs)), err
}

// unmaskRetry puts a task's secrets back into the payload of a retry whose arguments were copied from its record, and refuses any
// other mask. Every retry passes it, whoever issues it.
func (c *Commands) unmaskRetry(tx store.Reader, target Agent, d *draft, payload []byte) ([]byte, error) {
	given := argument.In(payload)
	refusal := given.CheckUnmasked()
	if refusal == nil {
		return payload, nil
	}
	taskID, _ := d.doc.Root().Get("task_id").Str()
	t, err := retry.Target{ProjectNo: target.ProjectNo, Engine: d.retryEngine(), TaskID: taskID}.RecordOfArguments(tx)
	if err != nil {
		return nil, err
	}
	if t.Sealed == nil {
		return nil, refusal
	}
	opened, err := c.opts.Arguments.Open(target.ProjectID, t.Sealed)
	if err != nil {
		return nil, err
	}
	if err := given.Restore(asOverrides(t.Args, t.Kwargs), asOverrides(opened["args"], opened["kwargs"])); err != nil {
		return nil, err
	}
	return given.Into(payload)
}

func asOverrides(args, kwargs []byte) argument.Values {
	return argument.Values{"override_args": args, "override_kwargs": kwargs}
}

// WithRecordedArguments adds the task's recorded arguments to the payload of a retry; nil when they cannot be used.
func WithRecordedArguments(tx store.Reader, projectNo int64, payload []byte) ([]byte, error) {
	return withArguments(tx, projectNo, payload, retry.Target.RecordedArguments)
}

// WithReportedArguments is WithRecordedArguments for rules. Celery's text may be the sender's stand-in, and no user looks at it first.
func WithReportedArguments(tx store.Reader, projectNo int64, payload []byte) ([]byte, error) {
	return withArguments(tx, projectNo, payload, retry.Target.ReportedArguments)
}

func withArguments(tx store.Reader, projectNo int64, payload []byte, find func(retry.Target, store.Reader) (retry.Arguments, error)) ([]byte, error) {
	fields := Parsed(payload)
	taskID, _ := fields.Get("task_id").Str()
	found, err := find(retry.Target{ProjectNo: projectNo, Engine: action.Engine(fields), TaskID: taskID}, tx)
	if err != nil || found.Obstacle != nil {
		return nil, err
	}
	return rawjson.AppendCanonicalObject(nil, fields, action.FieldRecorded, members(asOverrides(found.Args, found.Kwargs))), nil
}

// retryAsRecorded follows a retry that has just failed for want of arguments with one that has the recorded ones.
func (c *Commands) retryAsRecorded(tx *store.Tx, cmd Command) error {
	if cmd.Action != "retry_task" || !LacksArguments(optional.Value(cmd.Error)) {
		return nil
	}
	asked := Parsed(cmd.Payload)
	if !isTrue(asked.Get(action.FieldRecorded)) || !asked.Get("override_args").IsAbsent() {
		return nil
	}
	status, err := taskOf(cmd, asked).Status(tx)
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
