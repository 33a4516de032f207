// Package action is the table of what agents can be told to do, with the rules of each payload.
package action

import (
	"slices"
	"strings"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/task"
)

// Kinds of payload fields.
const (
	KindString = "string"
	KindInt    = "integer"
	KindNumber = "number"
	KindBool   = "boolean"
	KindList   = "list"
	KindObject = "object"
	KindNull   = "null"
)

// Field is one field of an action's payload and its rules.
type Field struct {
	Name     string
	Kind     string
	Required bool   // otherwise it may be absent or null
	Default  string // JSON stored when the field is absent or null; "" leaves it out
	Min, Max int64  // characters of a string, value of an integer; Max 0: no bound
	Pattern  string // regular expression the whole string must match; "" none
	Doc      string
}

// Spec is everything there is to know of one action (agents E.2, E.5, E.6, E.9). One table of them serves
// validation, the REST routes, the CLI's help and the documentation.
type Spec struct {
	Name       string
	TargetType string
	// TargetField is the payload field whose value becomes target_id when the request names none; "task" stands for
	// engine:task_id, "" for no target id.
	TargetField string
	Route       string      // path of its own route below /commands (agents E.9); "" has only the generic one
	Role        access.Role // least role that may issue it
	Bulk        bool        // counts in the bulk rate bucket
	Fields      []Field
	Open        bool // payload fields beside Fields are passed on as they are

	// EnginePath is where the payload names the engine ("engine" or "filter.engine"); every action may name one.
	EnginePath     string
	EngineRequired bool
	// Capability is the token that a hello must list for the adapter. It is "" where agents act without one: a worker whose
	// engine offers no restart_worker exits, for its supervisor to start it again.
	Capability    string
	ForScheduler  bool // the adapter is the payload's scheduler, not an engine
	RetryFamily   bool // needs the retry contract of the receiver for the engine
	Redeliverable bool // may be handed over again after a delivery of unknown outcome
	// StartsRun limits that to the session that claimed the command. It submits a task, and only the process that has done so
	// recognizes a repeat.
	StartsRun bool
	Doc       string
}

// RetryByReference is the capability token of the retry contract.
const RetryByReference = "retry_by_reference_v1"

var (
	fieldEngine   = Field{Name: "engine", Kind: KindString, Required: true, Min: 1, Max: 40, Doc: "engine adapter, such as celery"}
	fieldAnyOf    = Field{Name: "engine", Kind: KindString, Min: 1, Max: 40, Doc: "engine adapter, for an agent with several"}
	fieldTaskID   = Field{Name: "task_id", Kind: KindString, Required: true, Min: 1, Max: 200, Doc: "the task's id in its engine, ENGINE:TASK_ID, or the id of its record"}
	fieldWorker   = Field{Name: "worker_name", Kind: KindString, Required: true, Min: 1, Max: 200, Doc: "worker, such as celery@host"}
	fieldQueue    = Field{Name: "queue", Kind: KindString, Required: true, Min: 1, Max: 200, Doc: "queue name"}
	fieldDelta    = Field{Name: "delta", Kind: KindInt, Required: true, Min: 1, Max: 100, Doc: "processes to add or remove"}
	fieldTaskName = Field{Name: "task_name", Kind: KindString, Required: true, Min: 1, Max: task.MaxName, Doc: "task name"}
	fieldSched    = Field{Name: "scheduler", Kind: KindString, Required: true, Min: 1, Max: 200, Doc: "scheduler adapter"}
	fieldAgain    = Field{Name: FieldAgain, Kind: KindBool, Doc: "run the task even if its work is done or under way, or may be"}
	fieldSchedID  = Field{Name: "schedule_id", Kind: KindString, Required: true, Min: 1, Max: 200, Doc: "schedule id"}
)

// Fields of retries that the server reads itself.
const (
	FieldAgain           = "again"
	FieldRebuild         = "rebuild"
	FieldRecorded        = "recorded_arguments"
	FieldSkipRetried     = "skip_retried"
	FieldSkipUnconfirmed = "skip_unconfirmed"
)

// ratePattern is the form of a rate limit (agents E.9).
const ratePattern = `^(?:0|[1-9]\d*(?:/[smh])?)$`

var table = []Spec{
	{Name: "retry_task", TargetType: "task", TargetField: "task", Route: "retry-task", Role: access.Operator, EnginePath: "engine",
		EngineRequired: true, Capability: "retry_task", RetryFamily: true,
		Doc: "run a task again",
		Fields: []Field{fieldEngine, fieldTaskID,
			{Name: "task_name", Kind: KindString, Default: "null", Max: 500, Doc: "name of the task; taken from the stored task when absent"},
			{Name: "args", Kind: KindNull, Default: "null", Doc: "always null: the agent finds the original arguments"},
			{Name: "kwargs", Kind: KindNull, Default: "null", Doc: "always null: the agent finds the original arguments"},
			{Name: "override_args", Kind: KindList, Default: "null", Doc: "positional arguments instead of the original ones, at most 64 KiB; needs override_kwargs"},
			{Name: "override_kwargs", Kind: KindObject, Default: "null", Doc: "keyword arguments instead of the original ones, at most 64 KiB; needs override_args"},
			{Name: FieldRecorded, Kind: KindBool, Doc: "if Celery has not kept the original arguments, issue a second command with the recorded ones"},
			fieldAgain,
			{Name: FieldRebuild, Kind: KindBool, Doc: "if no exact retry is possible, let the agent rebuild the Celery task even if it is known to differ"},
			{Name: FieldSkipRetried, Kind: KindBool, Doc: "skip the task if a user cancelled it, or its retry is in progress or was confirmed"},
			{Name: FieldSkipUnconfirmed, Kind: KindBool, Doc: "skip the task if it may have been retried"},
			{Name: "original_had_args", Kind: KindBool, Default: "null", Doc: "whether the original had arguments; taken from the stored task when absent"},
			{Name: "eta", Kind: KindNumber, Default: "null", Doc: "POSIX seconds at which to run it; computed from eta_seconds when that is given"},
			{Name: "eta_seconds", Kind: KindInt, Default: "null", Max: 86400, Doc: "delay in seconds"},
			{Name: "priority", Kind: KindString, Default: "null", Max: 40, Doc: "priority; when absent, the one that the task was reported with, if any"},
		}},
	{Name: "cancel_task", TargetType: "task", TargetField: "task", Route: "cancel-task", Role: access.Operator, EnginePath: "engine",
		EngineRequired: true, Capability: "cancel_task", Redeliverable: true,
		Doc: "revoke a task", Fields: []Field{fieldEngine, fieldTaskID}},
	{Name: "requeue_dead_letter", TargetType: "task", TargetField: "task", Route: "requeue-dead-letter", Role: access.Operator,
		EnginePath: "engine", EngineRequired: true, Capability: "requeue_dead_letter",
		Doc: "put a dead letter back into its queue", Fields: []Field{fieldEngine, fieldTaskID, fieldAgain}},
	{Name: "bulk_retry", TargetType: "bulk", Route: "bulk-retry", Role: access.Operator, Bulk: true, EnginePath: "filter.engine",
		EngineRequired: true, Capability: "bulk_retry", RetryFamily: true,
		Doc: "retry many tasks chosen by a filter",
		Fields: []Field{
			{Name: "filter", Kind: KindObject, Required: true, Doc: "engine (required), task_ids, state, status, queue, name, since, until; other keys are dropped"},
			{Name: "max", Kind: KindInt, Default: "1000", Min: 1, Max: 10000, Doc: "most tasks to retry"},
			{Name: FieldSkipRetried, Kind: KindBool, Doc: "skip tasks that a user cancelled or whose retry is in progress or was confirmed; true when absent"},
			{Name: FieldSkipUnconfirmed, Kind: KindBool, Doc: "skip tasks that may have been retried; true when absent"},
		}},
	{Name: "purge_queue", TargetType: "queue", TargetField: "queue", Route: "purge-queue", Role: access.Admin, Bulk: true, EnginePath: "engine",
		Capability: "purge_queue", Doc: "delete every message of a queue",
		Fields: []Field{fieldQueue,
			{Name: "confirm_token", Kind: KindString, Default: "null", Min: 1, Max: 128, Doc: "confirmation bound to the observed depth"},
			{Name: "observed_depth", Kind: KindInt, Max: 1<<53 - 1, Doc: "depth you saw: the confirmation is computed from it"},
			{Name: "force", Kind: KindBool, Default: "false", Doc: "purge whatever the depth is"},
			fieldAnyOf}},
	{Name: "restart_worker", TargetType: "worker", TargetField: "worker_name", Route: "restart-worker", Role: access.Operator,
		EnginePath: "engine", Doc: "restart a worker", Fields: []Field{fieldWorker, fieldAnyOf}},
	{Name: "pool_grow", TargetType: "worker", TargetField: "worker_name", Route: PoolResize, Role: access.Operator,
		EnginePath: "engine", Capability: "pool_grow", Doc: "add processes to a worker",
		Fields: []Field{fieldWorker, fieldDelta, fieldAnyOf}},
	{Name: "pool_shrink", TargetType: "worker", TargetField: "worker_name", Route: PoolResize, Role: access.Operator,
		EnginePath: "engine", Capability: "pool_shrink", Doc: "remove processes from a worker",
		Fields: []Field{fieldWorker, fieldDelta, fieldAnyOf}},
	{Name: "add_consumer", TargetType: "worker", TargetField: "worker_name", Route: "add-consumer", Role: access.Operator,
		EnginePath: "engine", Capability: "add_consumer", Doc: "let a worker consume a queue",
		Fields: []Field{fieldWorker, fieldQueue, fieldAnyOf}},
	{Name: "cancel_consumer", TargetType: "worker", TargetField: "worker_name", Route: "cancel-consumer", Role: access.Operator,
		EnginePath: "engine", Capability: "cancel_consumer", Doc: "stop a worker consuming a queue",
		Fields: []Field{fieldWorker, fieldQueue, fieldAnyOf}},
	{Name: "rate_limit", TargetType: "task", TargetField: "task_name", Route: "rate-limit", Role: access.Operator, EnginePath: "engine",
		Capability: "rate_limit", Doc: "limit how often a task may start",
		Fields: []Field{fieldTaskName,
			{Name: "rate", Kind: KindString, Required: true, Min: 1, Max: 20, Pattern: ratePattern, Doc: "0 for no limit, or a number with /s, /m or /h"},
			{Name: "worker_name", Kind: KindString, Default: "null", Min: 1, Max: 200, Doc: "one worker; all when absent"},
			fieldAnyOf}},
	{Name: "submit_task", TargetType: "task", TargetField: "name", Role: access.Operator, EnginePath: "engine",
		Capability: "submit_task", Doc: "start a new task",
		Fields: []Field{
			{Name: "name", Kind: KindString, Required: true, Min: 1, Max: 500, Doc: "task name"},
			{Name: "args", Kind: KindList, Default: "[]", Doc: "positional arguments, at most 64 KiB"},
			{Name: "kwargs", Kind: KindObject, Default: "{}", Doc: "keyword arguments, at most 64 KiB"},
			{Name: "queue", Kind: KindString, Default: "null", Min: 1, Max: 200, Doc: "queue; the task's own when absent"},
			{Name: "eta", Kind: KindNumber, Default: "null", Doc: "POSIX seconds at which to run it"},
			{Name: "priority", Kind: KindInt, Default: "null", Max: 255, Doc: "broker priority"},
			fieldAnyOf}},
	{Name: "reconcile_task", TargetType: "task", TargetField: "task", Role: access.Operator, EnginePath: "engine", EngineRequired: true,
		Redeliverable: true,
		Doc:           "ask the engine for the true state of a task", Fields: []Field{fieldTaskID, fieldEngine}},
	{Name: "dlq.list", TargetType: "queue", TargetField: "queue", Role: access.Viewer, EnginePath: "engine", EngineRequired: true,
		Capability: "list_dead_letters", Doc: "list dead letters",
		Fields: []Field{fieldEngine,
			{Name: "queue", Kind: KindString, Default: "null", Min: 1, Max: 200, Doc: "one queue; all when absent"},
			{Name: "limit", Kind: KindInt, Default: "100", Min: 1, Max: 200, Doc: "most entries"},
			{Name: "cursor", Kind: KindString, Default: "null", Max: 200, Pattern: `^[\x20-\x7e]*$`, Doc: "cursor of the page before"}}},
	{Name: "schedule.fire", TargetType: "schedule", TargetField: "schedule_id", Role: access.Operator, EnginePath: "engine",
		Redeliverable: true, StartsRun: true, Open: true, Doc: "fire a schedule", Fields: []Field{fieldSchedID, fieldAnyOf}},
	scheduleAction("schedule.trigger_now", "fire a schedule of an adapter now", true),
	scheduleAction("schedule.trigger_now.via_scheduler", "fire a schedule now through its scheduler", true),
	scheduleAction("schedule.enable", "enable a schedule of an adapter", true),
	scheduleAction("schedule.disable", "disable a schedule of an adapter", true),
	scheduleAction("schedule.delete", "delete a schedule of an adapter", false),
	{Name: "schedule.resync", TargetType: "scheduler", TargetField: "scheduler", Role: access.Operator, EnginePath: "engine",
		ForScheduler: true, Redeliverable: true, Doc: "ask an adapter for all its schedules", Fields: []Field{fieldSched, fieldAnyOf}},
	{Name: "schedule.external.activate", TargetType: "scheduler", Role: access.Operator, EnginePath: "engine", Open: true,
		Doc: "activate an external scheduler"},
	{Name: "schedule.external.control", TargetType: "scheduler", Role: access.Operator, EnginePath: "engine", Open: true,
		Doc: "control an external scheduler"},
}

func scheduleAction(name, doc string, redeliverable bool) Spec {
	verb := strings.Split(name, ".")[1]
	return Spec{Name: name, TargetType: "schedule", TargetField: "schedule_id", Role: access.Operator, EnginePath: "engine",
		Capability: verb, ForScheduler: true, Redeliverable: redeliverable, StartsRun: verb == "trigger_now", Doc: doc,
		Fields: []Field{fieldSched, fieldSchedID, fieldAnyOf}}
}

// PoolResize is the one route with two actions, chosen by the sign of delta.
const PoolResize = "pool-resize"

var index = func() map[string]*Spec {
	m := make(map[string]*Spec, len(table))
	for i := range table {
		m[table[i].Name] = &table[i]
	}
	return m
}()

// All returns the table of actions in its order. The caller must not change what the elements point at.
func All() []Spec { return slices.Clone(table) }

// Lookup finds an action by name. The caller must not change it.
func Lookup(name string) (*Spec, bool) {
	a, ok := index[name]
	return a, ok
}

// Redeliverable reports whether an action is of the closed list that may be handed over again (agents E.6).
func Redeliverable(action string) bool {
	a, ok := index[action]
	return ok && a.Redeliverable
}

// SafeToRepeat reports whether any session may get a command of the action after a delivery of unknown outcome.
func SafeToRepeat(action string) bool { return Redeliverable(action) && !index[action].StartsRun }

// Where lists the names of the actions that pass a test.
func Where(test func(action string) bool) []string {
	var names []string
	for i := range table {
		if test(table[i].Name) {
			names = append(names, table[i].Name)
		}
	}
	return names
}

// ByRoute is the first action of a route; nil for an unknown route.
func ByRoute(route string) *Spec {
	for i := range table {
		if route != "" && table[i].Route == route {
			return &table[i]
		}
	}
	return nil
}
