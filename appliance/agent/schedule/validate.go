package schedule

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"signalbox/appliance/agent/argument"
	"signalbox/appliance/agent/engine"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/kit/clock"
	"signalbox/appliance/kit/date"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/rawjson"
)

// Limits of agents G.1, in characters, and of arguments in bytes of JSON.
const (
	maxAdapter    = 40
	maxName       = 200
	maxTaskName   = 500
	maxExpression = 1024
	maxTimezone   = 64
	maxQueue      = 200
	maxExternalID = 200
	maxSource     = 64
	maxSourceHash = 128
	MaxArguments  = 64 << 10
)

// Spec holds the editable fields of a schedule. Stored schedules, definitions and patches all share it.
type Spec struct {
	Name       string // unique in its project and scheduler
	Engine     string
	Kind       Kind
	Expression string
	Timezone   string  // IANA name; default: UTC
	DayRule    DayRule // default: see usualDayRule
	TaskName   string
	Queue      *string
	Priority   string  // default: normal
	Args       []byte  // JSON array; default: []
	Kwargs     []byte  // JSON object; default: {}
	CatchUp    CatchUp // default: fire_one_missed
	ExternalID *string
	Source     string // default: dashboard
	SourceHash *string
}

// Definition is a schedule to create or import. Empty fields take their defaults; Name, Engine, Kind, Expression and TaskName
// are required.
type Definition struct {
	Spec
	Scheduler string // default: Own
	IsEnabled *bool  // default: true; an import keeps the current value

	disabledReason *string // see holdCopy
}

// Patch changes a schedule, but never its scheduler. Nil fields change nothing.
type Patch struct {
	Edit      func(*Spec) // called inside the transaction, with the stored values
	IsEnabled *bool

	withdraw bool // see Schedules.Withdraw
}

func (p *Patch) apply(s *Schedule) {
	zone := s.Timezone
	if p.Edit != nil {
		p.Edit(&s.Spec)
	}
	s.Expression = untab(s.Expression)
	if s.Timezone != zone {
		s.Timezone = zoneName(s.Timezone)
	}
	if p.IsEnabled != nil {
		s.IsEnabled = *p.IsEnabled
	}
}

// schedule fills the defaults in.
func (d *Definition) schedule() Schedule {
	s := Schedule{Spec: d.Spec, Scheduler: d.Scheduler, IsEnabled: d.IsEnabled == nil || *d.IsEnabled}
	s.DisabledReason = d.disabledReason
	s.Expression, s.Timezone = untab(s.Expression), zoneName(s.Timezone)
	s.Scheduler = cmp.Or(s.Scheduler, Own)
	s.Timezone = cmp.Or(s.Timezone, "UTC")
	s.Priority = cmp.Or(s.Priority, "normal")
	s.CatchUp = cmp.Or(s.CatchUp, FireOne)
	s.Source = cmp.Or(s.Source, "dashboard")
	s.DayRule = cmp.Or(s.DayRule, usualDayRule(s.Scheduler, s.Source))
	if s.Args == nil {
		s.Args = []byte("[]")
	}
	if s.Kwargs == nil {
		s.Kwargs = []byte("{}")
	}
	return s
}

// validate checks every field against agents G.1 and names the first that breaks its rule.
func (s *Schedule) validate() error {
	if err := checkText("name", s.Name, 1, maxName); err != nil {
		return err
	}
	if !engine.IsName(s.Engine) {
		return fault.Field("engine", adapterText)
	}
	if !engine.IsName(s.Scheduler) {
		return fault.Field("scheduler", adapterText)
	}
	if err := checkText("task_name", s.TaskName, 1, maxTaskName); err != nil {
		return err
	}
	if err := checkText("expression", s.Expression, 1, maxExpression); err != nil {
		return err
	}
	if err := checkText("timezone", s.Timezone, 1, maxTimezone); err != nil {
		return err
	}
	for _, f := range []struct {
		name  string
		value *string
		most  int
	}{{"queue", s.Queue, maxQueue}, {"external_id", s.ExternalID, maxExternalID}, {"source", &s.Source, maxSource},
		{"source_hash", s.SourceHash, maxSourceHash}} {
		if f.value == nil {
			continue
		}
		if err := checkText(f.name, *f.value, 1, f.most); err != nil {
			return err
		}
	}
	if !slices.Contains(task.Priorities(), s.Priority) {
		return fault.Field("priority", "must be one of %s", strings.Join(task.Priorities(), ", "))
	}
	if s.CatchUp != Skip && s.CatchUp != FireOne && s.CatchUp != FireAll {
		return fault.Field("catch_up", "must be %s, %s or %s", Skip, FireOne, FireAll)
	}
	if s.DayRule != EitherDay && s.DayRule != BothDays {
		return fault.Field("day_rule", "must be %s or %s", EitherDay, BothDays)
	}
	if err := s.checkArguments(); err != nil {
		return err
	}
	if s.OnlyExpects() && s.Kind != Cron && s.Kind != Interval {
		return fault.Field("kind", "must be cron or interval for a task that is only expected")
	}
	if s.hasOtherScheduler() { // its adapter knows what it can do
		if s.Kind != Cron && s.Kind != Interval && s.Kind != Clocked && s.Kind != Solar {
			return fault.Field("kind", "must be cron, interval, clocked or solar")
		}
		return nil
	}
	_, err := s.Timing()
	return err
}

const adapterText = "must start with a letter or digit and have at most 40 letters, digits, dots, underscores and hyphens"

// checkText checks a text of one line.
func checkText(field, text string, least, most int) error {
	if n := utf8.RuneCountInString(text); n < least || n > most {
		return fault.Field(field, "must have %d..%d characters", least, most)
	}
	if !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return fault.Field(field, "must not hold control characters")
	}
	if strings.TrimSpace(text) == "" {
		return fault.Field(field, "must not be blank")
	}
	return nil
}

func (s *Schedule) checkArguments() error {
	if s.Sealed != nil {
		return nil // the real ones were checked, and masks can be longer
	}
	return checkArguments(s.arguments())
}

func checkArguments(values argument.Values) error {
	for _, f := range []struct {
		name string
		text []byte
		kind rawjson.Kind
		rule string
	}{{"args", values["args"], rawjson.Array, "must be a JSON list"}, {"kwargs", values["kwargs"], rawjson.Object, "must be a JSON object"}} {
		if len(f.text) > MaxArguments {
			return fault.Field(f.name, "must have at most %d KiB of JSON", MaxArguments>>10)
		}
		doc, err := rawjson.Parse(f.text)
		if err != nil {
			return fault.Field(f.name, "%s", f.rule)
		}
		err = checkArgument(f.name, f.rule, doc.Root(), f.kind)
		doc.Release()
		if err != nil {
			return err
		}
	}
	return nil
}

// reservedPrefix begins the names that agents use for themselves (agents E.9).
const reservedPrefix = "__z4j_"

func checkArgument(name, rule string, v rawjson.Value, kind rawjson.Kind) error {
	if v.Kind() != kind {
		return fault.Field(name, "%s", rule)
	}
	if kind == rawjson.Object {
		for key := range v.EachMember() {
			if strings.HasPrefix(string(key), reservedPrefix) {
				return fault.Field(name, "no name may start with %s", reservedPrefix)
			}
		}
	}
	return nil
}

// settle gives the schedule its next slot after the change from before, nil for a new one: slots count from now on when it
// is new, its timing changed or it was enabled. c is nil for a preview.
func (s *Schedule) settle(before *Schedule, c clock.Clock, now time.Time) error {
	if err := s.checkTiming(before); err != nil {
		return err
	}
	anew := before == nil || s.timingDiffers(before)
	if anew {
		s.AnchorAt = now.Truncate(time.Second)
	}
	enabled := s.IsEnabled && (before == nil || !before.IsEnabled)
	if enabled {
		s.ConsecutiveFailures = 0
	}
	if anew || enabled {
		s.countFrom(c, now)
		s.activeSince = date.AtLeastTrusted(c, now)
	}
	if s.IsEnabled || before != nil && before.IsEnabled {
		s.DisabledReason = nil
	}
	s.NextRunAt = nil
	if !s.Ours() {
		return nil
	}
	t, err := s.unfiredSlots()
	if err != nil || !s.IsEnabled && !anew {
		return err
	}
	next := following(t, s.DecidedAt)
	if next == nil && (anew || enabled) {
		if s.Kind == Clocked {
			return fault.Field("expression", "must lie in the future")
		}
		return fault.Field("expression", "never comes due")
	}
	if s.IsEnabled {
		s.NextRunAt = next
	}
	return nil
}

func (s *Schedule) timingDiffers(before *Schedule) bool {
	return before.Kind != s.Kind || before.Expression != s.Expression || before.Timezone != s.Timezone ||
		s.Kind == Cron && before.DayRule != s.DayRule
}

// MovedFrom reports whether a one-time schedule has got another time.
func (s *Schedule) MovedFrom(before *Schedule) bool {
	return before.Kind == Clocked && s.Kind == Clocked && s.timingDiffers(before)
}

// SendsSameAs reports whether two schedules submit the same task, with the same arguments, to the same queue.
func (s *Schedule) SendsSameAs(other *Schedule) bool {
	return s.Engine == other.Engine && s.TaskName == other.TaskName && same(s.Queue, other.Queue) && s.sameArguments(other)
}

// differing names the defined fields in which two schedules differ. JSON is compared by its meaning.
func differing(a, b *Schedule) (out []string) {
	for _, f := range []struct {
		name string
		same bool
	}{
		{"name", a.Name == b.Name}, {"engine", a.Engine == b.Engine}, {"kind", a.Kind == b.Kind}, {"expression", a.Expression == b.Expression},
		{"timezone", a.Timezone == b.Timezone}, {"task_name", a.TaskName == b.TaskName}, {"queue", same(a.Queue, b.Queue)},
		{"priority", a.Priority == b.Priority}, {"args", sameJSON(a.Args, b.Args)}, {"kwargs", sameJSON(a.Kwargs, b.Kwargs)},
		{"catch_up", a.CatchUp == b.CatchUp}, {"is_enabled", a.IsEnabled == b.IsEnabled}, {"external_id", same(a.ExternalID, b.ExternalID)},
		{"source", a.Source == b.Source}, {"source_hash", same(a.SourceHash, b.SourceHash)}, {"day_rule", a.DayRule == b.DayRule},
	} {
		if !f.same || slices.Contains(b.replaced, f.name) {
			out = append(out, f.name)
		}
	}
	return out
}

func same(a, b *string) bool {
	if a == nil || b == nil {
		return a == b
	}
	return *a == *b
}

// sameJSON compares as a task would see the values: 2.50 is 2.5, but 2.0 is not 2.
func sameJSON(a, b []byte) bool {
	x, errX := rawjson.Canonical(a)
	y, errY := rawjson.Canonical(b)
	return errX == nil && errY == nil && (string(x) == string(y) || respellFloats(string(x)) == respellFloats(string(y)))
}

// stringOrFloat matches strings too, so that digits inside them are passed over.
var stringOrFloat = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|\d+[.eE][\d.eE+-]+`)

func respellFloats(text string) string {
	return stringOrFloat.ReplaceAllStringFunc(text, func(token string) string {
		if f, err := strconv.ParseFloat(token, 64); err == nil {
			return strconv.FormatFloat(f, 'e', -1, 64)
		}
		return token
	})
}
