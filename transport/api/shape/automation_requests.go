package shape

import (
	"encoding/json"
	"reflect"
	"strings"

	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/bind"
)

// AutomationOptions are the fields of an automation rule besides its name, trigger and action. Null means the default.
type AutomationOptions struct {
	Task              bind.Nullable[string]   `json:"task,omitzero" limit:"max=200" doc:"Pattern with * and ?"`
	Queue             bind.Nullable[string]   `json:"queue,omitzero" limit:"max=200" doc:"Pattern"`
	Engine            bind.Nullable[string]   `json:"engine,omitzero" limit:"max=200"`
	Exception         bind.Nullable[string]   `json:"exception,omitzero" limit:"max=200" doc:"Pattern for the class"`
	Message           bind.Nullable[string]   `json:"message,omitzero" limit:"max=200" doc:"Text that the exception contains"`
	Agent             bind.Nullable[string]   `json:"agent,omitzero" limit:"max=200" doc:"Pattern"`
	Failures          bind.Nullable[int]      `json:"failures,omitzero" limit:"min=1,max=100000"`
	Within            bind.Nullable[string]   `json:"within,omitzero" doc:"Duration, 1m to 24h"`
	Depth             bind.Nullable[int]      `json:"depth,omitzero" limit:"min=1,max=1000000000" doc:"Required for queue_deep"`
	For               bind.Nullable[string]   `json:"for,omitzero" doc:"Duration, 1m to 24h"`
	Hours             bind.Nullable[string]   `json:"hours,omitzero" limit:"max=200" doc:"Such as mon-fri 08:00-18:00"`
	Times             bind.Nullable[int]      `json:"times,omitzero" limit:"min=1,max=20"`
	Backoff           bind.Nullable[string]   `json:"backoff,omitzero" doc:"Duration, 1s to 6h"`
	RecordedArguments bind.Nullable[bool]     `json:"recorded_arguments,omitzero"`
	SkipSteps         bind.Nullable[bool]     `json:"skip_steps,omitzero" doc:"Do not retry known steps of a Celery chain or chord"`
	UnknownOutcome    bind.Nullable[bool]     `json:"unknown_outcome,omitzero" doc:"Also retry lost tasks whose outcome is unknown"`
	GrowBy            bind.Nullable[int]      `json:"grow_by,omitzero" limit:"min=1,max=100"`
	Ceiling           bind.Nullable[int]      `json:"ceiling,omitzero" limit:"min=2,max=1000" doc:"Required for grow_pool"`
	Channels          bind.Nullable[[]string] `json:"channels,omitzero" check:"max=100" limit:"max=20,each=100" doc:"Names or ids"`
	BudgetPerHour     bind.Nullable[int]      `json:"budget_per_hour,omitzero" limit:"min=1,max=1000"`
	StopAfter         bind.Nullable[int]      `json:"stop_after,omitzero" limit:"min=1,max=1000"`
	IsEnabled         bind.Nullable[bool]     `json:"is_enabled,omitzero"`
}

// NewAutomationRule is a complete rule, to create, import or try.
type NewAutomationRule struct {
	Name    string `json:"name" limit:"required,min=1,max=100"`
	Trigger string `json:"trigger" limit:"required,triggers"`
	Action  string `json:"action" limit:"required,enum=retry|notify|tell|grow_pool|restart_worker" doc:"notify is returned as tell"`
	AutomationOptions
}

// AutomationPatch changes the fields of a rule that it names.
type AutomationPatch struct {
	Name    bind.Nullable[string] `json:"name,omitzero" limit:"min=1,max=100"`
	Trigger bind.Nullable[string] `json:"trigger,omitzero" limit:"triggers"`
	Action  bind.Nullable[string] `json:"action,omitzero" limit:"enum=retry|notify|tell|grow_pool|restart_worker"`
	AutomationOptions
}

// EnableAutomation is the patch that enables or disables a rule.
func EnableAutomation(enabled bool) *AutomationPatch {
	return &AutomationPatch{AutomationOptions: AutomationOptions{IsEnabled: bind.Set(&enabled)}}
}

// AsNew is the request that creates a rule with these fields.
func (p AutomationPatch) AsNew() NewAutomationRule {
	return NewAutomationRule{optional.Value(p.Name.Value), optional.Value(p.Trigger.Value), optional.Value(p.Action.Value), p.AutomationOptions}
}

// Set sets a field by its JSON name, for flags and forms that are generated from rule.Fields. A nil value is null.
func (p *AutomationPatch) Set(name string, value any) {
	field := p.fields()[name]
	field.SetZero()
	field.FieldByName("Set").SetBool(true)
	if to := field.FieldByName("Value"); value != nil {
		to.Set(reflect.New(to.Type().Elem()))
		to.Elem().Set(reflect.ValueOf(value))
	}
}

// Given returns the fields that are set, by their JSON names. Null is nil.
func (p *AutomationPatch) Given() map[string]any {
	given := map[string]any{}
	for name, field := range p.fields() {
		if value := field.FieldByName("Value"); !value.IsNil() {
			given[name] = value.Elem().Interface()
		} else if !field.IsZero() {
			given[name] = nil
		}
	}
	return given
}

func (p *AutomationPatch) fields() map[string]reflect.Value {
	fields, v := map[string]reflect.Value{}, reflect.ValueOf(p).Elem()
	for _, f := range reflect.VisibleFields(v.Type()) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
			fields[name] = v.FieldByIndex(f.Index)
		}
	}
	return fields
}

// AutomationImportOptions say how a set of rules is imported.
type AutomationImportOptions struct {
	Prune  bool `json:"prune" doc:"Delete the project's other rules"`
	DryRun bool `json:"dry_run" doc:"Only report what would change"`
}

// AutomationImport imports a set of rules.
type AutomationImport struct {
	AutomationImportOptions
	Rules []NewAutomationRule `json:"rules" limit:"required,max=100"`
}

// RawAutomationImport is an AutomationImport whose list is still as the user wrote it.
type RawAutomationImport struct {
	AutomationImportOptions
	Rules json.RawMessage `json:"rules"`
}

// RuleRunsQuery filters the runs of automation rules.
type RuleRunsQuery struct {
	RuleID UUID   `json:"rule_id"`
	State  string `json:"state" check:"enum=waiting|acting|done|helped|no_help|failed|skipped"`
	PinQuery
}
