package shape

import (
	"encoding/json"

	"signalbox/appliance/agent/schedule"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport/api/bind"
)

// ScheduleOptions are the optional fields of a schedule, for create, update and import alike. A new field goes here.
type ScheduleOptions struct {
	Timezone   *string               `json:"timezone,omitzero" limit:"min=1,max=64" doc:"IANA name; default: UTC"`
	Queue      bind.Nullable[string] `json:"queue,omitzero" limit:"min=1,max=200"`
	Priority   *string               `json:"priority,omitzero" limit:"enum=critical|high|normal|low" doc:"Default: normal"`
	Args       json.RawMessage       `json:"args,omitzero" limit:"type=array,bytes=65536"`
	Kwargs     json.RawMessage       `json:"kwargs,omitzero" limit:"type=object,bytes=65536"`
	CatchUp    *string               `json:"catch_up,omitzero" limit:"enum=skip|fire_one_missed|fire_all_missed" doc:"Default: fire_one_missed"`
	IsEnabled  *bool                 `json:"is_enabled,omitzero" doc:"Default: true; an import keeps the current value"`
	ExternalID bind.Nullable[string] `json:"external_id,omitzero" limit:"min=1,max=200" doc:"Its id in another scheduler"`
	Source     *string               `json:"source,omitzero" limit:"min=1,max=64" doc:"Default: dashboard"`
	SourceHash bind.Nullable[string] `json:"source_hash,omitzero" limit:"min=1,max=128"`
	DayRule    *string               `json:"day_rule,omitzero" limit:"enum=either|both" doc:"Which of cron's day and weekday must match"`
}

// ScheduleBasics are the fields of a schedule that have no default.
type ScheduleBasics struct {
	Name       *string `json:"name,omitzero" limit:"min=1,max=200"`
	Engine     *string `json:"engine,omitzero" limit:"min=1,max=40"`
	Kind       *string `json:"kind,omitzero" limit:"enum=cron|interval|clocked|solar"`
	Expression *string `json:"expression,omitzero" limit:"min=1,max=1024"`
	TaskName   *string `json:"task_name,omitzero" limit:"min=1,max=500"`
}

// RequiredScheduleBasics differs from ScheduleBasics only in its tags, so one converts to the other.
type RequiredScheduleBasics struct {
	Name       *string `json:"name" check:"required" limit:"min=1,max=200"`
	Engine     *string `json:"engine" check:"required" limit:"min=1,max=40"`
	Kind       *string `json:"kind" check:"required" limit:"enum=cron|interval|clocked|solar" doc:"solar needs another scheduler"`
	Expression *string `json:"expression" check:"required" limit:"min=1,max=1024"`
	TaskName   *string `json:"task_name" check:"required" limit:"min=1,max=500"`
}

// NewSchedule creates a schedule.
type NewSchedule struct {
	RequiredScheduleBasics
	Scheduler string `json:"scheduler,omitzero" limit:"max=40" doc:"Default: signalbox. With external, the task is only expected, whoever sends it. It cannot be changed later"`
	ScheduleOptions
}

// ExpectTask is the record that has Signalbox expect a task at an interval.
func ExpectTask(engine, taskName, every string) NewSchedule {
	const maxName = 200
	return NewSchedule{Scheduler: schedule.External, RequiredScheduleBasics: RequiredScheduleBasics{
		Name: new(truncate.Runes("expect:"+taskName, maxName)), Engine: &engine, Kind: new("interval"), Expression: &every, TaskName: &taskName}}
}

// SchedulePatch changes the fields that it names.
type SchedulePatch struct {
	ScheduleBasics
	ScheduleOptions
}

// AsNew is the request that creates a schedule with these fields.
func (p SchedulePatch) AsNew(scheduler string) NewSchedule {
	return NewSchedule{RequiredScheduleBasics(p.ScheduleBasics), scheduler, p.ScheduleOptions}
}

// ScheduleImportOptions say how a set of schedules is imported. The last three select the form of the z4j clients.
type ScheduleImportOptions struct {
	Source       string  `json:"source,omitzero" limit:"max=64" doc:"Required unless each schedule names its own"`
	Prune        bool    `json:"prune" doc:"Delete the source's other schedules"`
	Adopt        bool    `json:"adopt" doc:"Take over schedules of the same name from other sources"`
	ConfirmCount *int    `json:"confirm_count,omitzero" doc:"How many schedules prune will delete"`
	SourceFilter string  `json:"source_filter,omitzero" limit:"max=64" doc:"z4j form: the source"`
	Mode         string  `json:"mode,omitzero" limit:"enum=upsert|replace_for_source" doc:"z4j form"`
	ProjectSlug  *string `json:"project_slug,omitzero" doc:"z4j form: the project of the path"`
}

// ScheduleImport imports a set of schedules.
type ScheduleImport struct {
	ScheduleImportOptions
	Schedules []ImportedSchedule `json:"schedules" limit:"required,max=1000"`
}

// RawScheduleImport is a ScheduleImport whose list is still as the user wrote it.
type RawScheduleImport struct {
	ScheduleImportOptions
	Schedules json.RawMessage `json:"schedules"`
}

// ImportedSchedule is one entry of an import.
type ImportedSchedule struct {
	ProjectSlug string `json:"project_slug,omitzero" doc:"Only in the z4j form: the project of the path"`
	NewSchedule
}

// SchedulesQuery filters the list of schedules.
type SchedulesQuery struct {
	Engine    string `json:"engine" check:"min=1,max=40"`
	Scheduler string `json:"scheduler" check:"min=1,max=40"`
	Source    string `json:"source" check:"min=1,max=64"`
	Enabled   *bool  `json:"enabled"`
	PageQuery
}

// SchedulePreviewQuery is a timing to preview.
type SchedulePreviewQuery struct {
	Kind       *string `json:"kind" check:"min=1,max=4096" limit:"enum=cron|interval|clocked"`
	Expression *string `json:"expression" check:"min=1,max=4096" limit:"max=1024" doc:"Required without schedule_id"`
	Timezone   *string `json:"timezone" check:"min=1,max=4096"`
	DayRule    *string `json:"day_rule" check:"enum=either|both"`
	ScheduleID UUID    `json:"schedule_id" doc:"Supplies the parameters that are left out"`
	Limit      *int    `json:"limit" check:"min=1,max=100" doc:"Default: 5"`
}

// DeleteScheduleQuery says how another scheduler's schedule is deleted.
type DeleteScheduleQuery struct {
	Forget bool `json:"forget" doc:"Remove only the record here, without asking the scheduler"`
}

// DisableScheduleQuery says what happens to runs that are already due.
type DisableScheduleQuery struct {
	Withdraw bool `json:"withdraw" doc:"Drop the runs that no agent has acknowledged"`
}

// ScheduleTrigger runs a schedule now.
type ScheduleTrigger struct {
	FireID UUID `json:"fire_id,omitzero" doc:"Idempotency key: a repeated request returns the same run, at any time"`
}

// FiresQuery filters the list of scheduled runs.
type FiresQuery struct {
	Status     string    `json:"status" check:"enum=pending|accepted|buffered|delivered|failed|acked_success|acked_failed|buffer_expired"`
	ScheduleID UUID      `json:"schedule_id"`
	Since      Timestamp `json:"since" doc:"Compared with fired_at"`
	PinQuery
}

// ScheduleFiresQuery limits the runs of one schedule.
type ScheduleFiresQuery struct {
	Limit int `json:"limit" check:"min=1,max=1000" doc:"Default: 100"`
}

// RecentFiresQuery limits the runs of every schedule.
type RecentFiresQuery struct {
	Limit int `json:"limit" check:"min=1,max=500" doc:"Per schedule; default: 10"`
}

// EngineDeclaration names the engines of an agent that does not report them.
type EngineDeclaration struct {
	Engines []string `json:"engines" check:"max=16" limit:"required,min=1,each=40"`
}
