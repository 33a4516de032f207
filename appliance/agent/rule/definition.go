package rule

import (
	"cmp"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/hours"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/input"
	"signalbox/appliance/kit/loop"
	"signalbox/appliance/trigger"
)

// The triggers that have fields or actions of their own.
const (
	TaskFailed = "task_failed"
	TaskLost   = "task_lost"
	QueueDeep  = "queue_deep"
	AgentAway  = "agent_away"
)

// The actions.
const (
	Retry         = "retry"
	Tell          = "tell"
	GrowPool      = "grow_pool"
	RestartWorker = "restart_worker"
)

// Notify is accepted in place of Tell, which remains the stored and returned value.
const Notify = "notify"

// Triggers lists what a rule can watch for, as it is stored.
func Triggers() []string {
	names := slices.Clone(detected)
	for _, t := range trigger.All() {
		name := cmp.Or(t.Alias, t.Name)
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// Actions lists what a rule with the trigger can do, the most usual first; for any other text, all actions.
func Actions(name string) []string {
	switch name {
	case TaskFailed:
		return []string{Retry, Tell, RestartWorker}
	case TaskLost:
		return []string{Tell, Retry}
	case QueueDeep:
		return []string{Tell, GrowPool}
	}
	if trigger.Of(name).Name != "" {
		return []string{Tell}
	}
	return []string{Retry, Tell, GrowPool, RestartWorker}
}

const (
	maxText     = 200
	maxChannels = 20
	// maxBackoff keeps a chain of retries within the shortest retention, so that its count is never forgotten.
	maxBackoff = 6 * time.Hour
)

// Definition is what a person says of a rule. Fields tells what each member means and when it applies.
type Definition struct {
	Name              string   `json:"name"`
	Trigger           string   `json:"trigger"`
	Task              string   `json:"task,omitempty"`
	Queue             string   `json:"queue,omitempty"`
	Engine            string   `json:"engine,omitempty"`
	Exception         string   `json:"exception,omitempty"`
	Message           string   `json:"message,omitempty"`
	Agent             string   `json:"agent,omitempty"`
	Failures          int      `json:"failures,omitempty"`
	Within            string   `json:"within,omitempty"`
	Depth             int      `json:"depth,omitempty"`
	For               string   `json:"for,omitempty"`
	Hours             string   `json:"hours,omitempty"`
	Action            string   `json:"action"`
	Times             int      `json:"times,omitempty"`
	Backoff           string   `json:"backoff,omitempty"`
	RecordedArguments bool     `json:"recorded_arguments,omitempty"`
	SkipSteps         bool     `json:"skip_steps,omitempty"`
	UnknownOutcome    bool     `json:"unknown_outcome,omitempty"`
	GrowBy            int      `json:"grow_by,omitempty"`
	Ceiling           int      `json:"ceiling,omitempty"`
	Channels          []string `json:"channels,omitempty"` // names or ids when given, ids when stored, names when shown
	BudgetPerHour     int      `json:"budget_per_hour"`
	StopAfter         int      `json:"stop_after"`
	IsEnabled         bool     `json:"is_enabled"`
}

// Kind is what a field holds.
type Kind int

// The kinds. A Change has a string for the first two, then int, bool and []string.
const (
	Text Kind = iota
	Duration
	Number
	Flag
	List
)

// Field describes one member of a Definition. The API, the command line and the console take theirs from Fields.
type Field struct {
	Name     string
	Kind     Kind
	Help     string
	Default  any // nil: none
	Required bool
	Min, Max int64 // of a number; of a duration, in seconds

	triggers, actions []string // where it applies; nil: everywhere
	in                func(*Definition) any
}

var (
	ofTasks  = []string{TaskFailed}
	ofQueues = []string{QueueDeep}
	ofWork   = []string{TaskFailed, TaskLost, QueueDeep}
	counting = []string{Tell, RestartWorker}
)

var fields = []Field{
	{Name: "name", Required: true, Help: "name of the rule", in: func(d *Definition) any { return &d.Name }},
	{Name: "trigger", Required: true, Help: "task_failed, task_lost, queue_deep, agent_offline, or any other trigger of notification rules",
		in: func(d *Definition) any { return &d.Trigger }},
	{Name: "action", Required: true, Help: "retry, notify (or tell), grow_pool or restart_worker", in: func(d *Definition) any { return &d.Action }},
	{Name: "task", triggers: []string{TaskFailed, TaskLost}, Help: "only tasks matching this pattern, with * and ?", in: func(d *Definition) any { return &d.Task }},
	{Name: "queue", triggers: ofWork, Help: "only queues matching this pattern", in: func(d *Definition) any { return &d.Queue }},
	{Name: "engine", triggers: ofWork, Help: "only this engine, such as celery", in: func(d *Definition) any { return &d.Engine }},
	{Name: "exception", triggers: ofTasks, Help: "only exceptions whose class matches this pattern, with or without its module",
		in: func(d *Definition) any { return &d.Exception }},
	{Name: "message", triggers: ofTasks, Help: "only exceptions that contain this text, ignoring case",
		in: func(d *Definition) any { return &d.Message }},
	{Name: "agent", triggers: []string{AgentAway}, Help: "only agents matching this pattern", in: func(d *Definition) any { return &d.Agent }},
	{Name: "failures", Kind: Number, Default: 1, Min: 1, Max: 100000, triggers: ofTasks, actions: counting,
		Help: "number of failures needed, per task name or per worker", in: func(d *Definition) any { return &d.Failures }},
	{Name: "within", Kind: Duration, Default: "10m", Min: 60, Max: 86400, triggers: ofTasks, actions: counting,
		Help: "window for counting failures; the rule fires once per window", in: func(d *Definition) any { return &d.Within }},
	{Name: "depth", Kind: Number, Required: true, Min: 1, Max: 1e9, triggers: ofQueues, Help: "fire when more tasks than this are queued",
		in: func(d *Definition) any { return &d.Depth }},
	{Name: "for", Kind: Duration, Default: "5m", Min: 60, Max: 86400, triggers: []string{QueueDeep, AgentAway},
		Help: "how long the backlog must last, or the agent be offline", in: func(d *Definition) any { return &d.For }},
	{Name: "hours", Help: "only in these hours of the project's time zone, such as mon-fri 08:00-18:00",
		in: func(d *Definition) any { return &d.Hours }},
	{Name: "times", Kind: Number, Default: 3, Min: 1, Max: 20, actions: []string{Retry}, Help: "maximum retries per task",
		in: func(d *Definition) any { return &d.Times }},
	{Name: "backoff", Kind: Duration, Default: "30s", Min: 1, Max: int64(maxBackoff / time.Second), actions: []string{Retry},
		Help: "delay before the first retry; doubles each time, up to 6h", in: func(d *Definition) any { return &d.Backoff }},
	{Name: "recorded_arguments", Kind: Flag, actions: []string{Retry},
		Help: "use the arguments in the task's events if the engine has not kept the original ones",
		in:   func(d *Definition) any { return &d.RecordedArguments }},
	{Name: "skip_steps", Kind: Flag, actions: []string{Retry},
		Help: "skip known and likely steps of a Celery chain or chord",
		in:   func(d *Definition) any { return &d.SkipSteps }},
	{Name: "unknown_outcome", Kind: Flag, triggers: []string{TaskLost}, actions: []string{Retry},
		Help: "also retry lost tasks whose outcome is unknown, which may run them twice",
		in:   func(d *Definition) any { return &d.UnknownOutcome }},
	{Name: "grow_by", Kind: Number, Default: 1, Min: 1, Max: 100, actions: []string{GrowPool}, Help: "processes to add each time",
		in: func(d *Definition) any { return &d.GrowBy }},
	{Name: "ceiling", Kind: Number, Required: true, Min: 2, Max: 1000, actions: []string{GrowPool}, Help: "maximum processes per worker",
		in: func(d *Definition) any { return &d.Ceiling }},
	{Name: "channels", Kind: List, Help: "channels to notify; other actions notify them when they fail or do not help",
		in: func(d *Definition) any { return &d.Channels }},
	{Name: "budget_per_hour", Kind: Number, Default: 60, Min: 1, Max: 1000, Help: "maximum actions per hour",
		in: func(d *Definition) any { return &d.BudgetPerHour }},
	{Name: "stop_after", Kind: Number, Default: 5, Min: 1, Max: 1000,
		Help: "the circuit breaker stops the rule after this many runs in a row that fail or do not help",
		in:   func(d *Definition) any { return &d.StopAfter }},
	{Name: "is_enabled", Kind: Flag, Default: true, Help: "whether it is enabled", in: func(d *Definition) any { return &d.IsEnabled }},
}

// Fields lists the members of a Definition.
func Fields() []Field { return slices.Clone(fields) }

// Applies reports whether a rule with this trigger and action has the field.
func (f *Field) Applies(trigger, action string) bool {
	return (f.triggers == nil || slices.Contains(f.triggers, trigger)) && (f.actions == nil || slices.Contains(f.actions, action))
}

// Change sets fields by name. nil and the empty text put a field back to its default.
type Change map[string]any

// assign stores a value of the field's kind; anything else is its zero.
func (f *Field) assign(d *Definition, value any) {
	switch p := f.in(d).(type) {
	case *string:
		text, _ := value.(string)
		*p = strings.TrimSpace(text)
	case *int:
		*p, _ = value.(int)
	case *bool:
		*p, _ = value.(bool)
	case *[]string:
		*p, _ = value.([]string)
	}
}

// with returns the definition as changed, with its defaults, or says which field breaks which rule. A field that only the old
// trigger or action had is dropped. The zero Definition is the start of a new rule.
func (d Definition) with(c Change) (Definition, error) {
	old := d
	for i := range fields {
		f := &fields[i]
		value, given := c[f.Name]
		if text, ok := value.(string); ok && strings.TrimSpace(text) == "" {
			value = nil
		}
		applies, isNew := f.Applies(d.Trigger, d.Action), old.Name == "" || !f.Applies(old.Trigger, old.Action)
		switch {
		case !applies && value != nil && value != false:
			return d, fault.Field(f.Name, "does not go with the trigger %s and the action %s", d.Trigger, d.Action)
		case !applies:
			f.assign(&d, nil)
			continue
		case value != nil:
			f.assign(&d, value)
		case !given && !isNew:
		case f.Required:
			return d, fault.Field(f.Name, "is required")
		default:
			f.assign(&d, f.Default)
		}
		if err := f.check(&d); err != nil {
			return d, err
		}
	}
	if d.Action == Tell && len(d.Channels) == 0 {
		return d, fault.Field("channels", "is required for the action notify (tell)")
	}
	if (d.Action == GrowPool || d.Action == RestartWorker) && !d.fitsEngine("celery") {
		return d, fault.Field("engine", "must fit celery for the action %s", d.Action)
	}
	return d, nil
}

// check holds a field to its rules, and gives it its usual spelling.
func (f *Field) check(d *Definition) error {
	switch p := f.in(d).(type) {
	case *int:
		if n := int64(*p); n < f.Min || n > f.Max {
			return fault.Field(f.Name, "must be %d..%d", f.Min, f.Max)
		}
	case *[]string:
		if len(*p) > maxChannels {
			return fault.Field(f.Name, "must have at most %d entries", maxChannels)
		}
	case *string:
		if f.Kind != Duration {
			return checkText(f.Name, p, d)
		}
		least, most := time.Duration(f.Min)*time.Second, time.Duration(f.Max)*time.Second
		length, err := input.Duration(*p)
		if err != nil {
			return fault.Field(f.Name, "%v", err)
		}
		if length < least || length > most || length%time.Second != 0 {
			return fault.Field(f.Name, "must be whole seconds, from %s to %s", human.CompactDuration(least), human.CompactDuration(most))
		}
		*p = human.CompactDuration(length)
	}
	return nil
}

func checkText(name string, p *string, d *Definition) error {
	most := maxText
	if name == "name" {
		most = 100
	}
	if name == "action" && *p == Notify {
		*p = Tell
	}
	switch {
	case utf8.RuneCountInString(*p) > most || !utf8.ValidString(*p) || strings.ContainsFunc(*p, unicode.IsControl):
		return fault.Field(name, "must be one line of at most %d characters", most)
	case name == "trigger":
		t, err := trigger.Parse(*p)
		if err != nil {
			return err
		}
		*p = cmp.Or(t.Alias, t.Name)
	case name == "action" && !slices.Contains(Actions(d.Trigger), *p):
		return fault.Field(name, "must be %s for the trigger %s", strings.Join(Actions(d.Trigger), " or "), d.Trigger)
	case name == "hours":
		h, err := hours.Parse(*p)
		if err != nil {
			return fault.Field(name, "%v", err)
		}
		if h.Always() {
			*p = ""
		}
	}
	return nil
}

// lengthOf reads a duration that has been checked.
func lengthOf(text string) time.Duration {
	d, _ := input.Duration(text)
	return d
}

// period is the time that the trigger measures.
func (d *Definition) period() time.Duration { return lengthOf(cmp.Or(d.For, d.Within)) }

// wait is the back-off before the retry with this number.
func (d *Definition) wait(attempt int) time.Duration {
	return loop.Backoff{Initial: lengthOf(d.Backoff), Cap: maxBackoff}.Delay(attempt - 1)
}
