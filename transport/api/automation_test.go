package api

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"signalbox/appliance/agent/fire"
	"signalbox/appliance/agent/rule"
	"signalbox/appliance/trigger"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

func statedRulesOf[T any](name string) bind.Rules {
	fields := bind.Fields(reflect.TypeFor[T]())
	return fields[slices.IndexFunc(fields, func(f bind.Field) bool { return f.Name == name })].Stated
}

// Flags and forms fill the request by the names in rule.Fields, which the compiler cannot check.
func TestAutomationRequestHasTheFieldsOfARule(t *testing.T) {
	samples := map[rule.Kind]any{rule.Text: "x", rule.Duration: "1m", rule.Number: 0, rule.Flag: false, rule.List: []string{"x"}}
	for _, f := range rule.Fields() {
		var p shape.AutomationPatch
		for _, value := range []any{samples[f.Kind], nil} {
			if p.Set(f.Name, value); !reflect.DeepEqual(p.Given(), map[string]any{f.Name: value}) {
				t.Errorf("%s set to %v: %v", f.Name, value, p.Given())
			}
		}
		if r := statedRulesOf[shape.AutomationPatch](f.Name); f.Kind == rule.Number && (*r.Min != f.Min || *r.Max != f.Max) {
			t.Errorf("%s states %d..%d, want %d..%d", f.Name, *r.Min, *r.Max, f.Min, f.Max)
		}
	}
	if n := len(bind.Fields(reflect.TypeFor[shape.AutomationPatch]())); n != len(rule.Fields()) {
		t.Errorf("the request has %d fields, a rule %d", n, len(rule.Fields()))
	}
}

func TestStatedTriggersAndRunStatesMatchTheServices(t *testing.T) {
	for _, c := range [][2]any{
		{statedRulesOf[shape.NewAutomationRule]("trigger").Enum, trigger.Names()},
		{statedRulesOf[shape.AutomationPatch]("trigger").Enum, trigger.Names()},
		{statedRulesOf[shape.RuleRunsQuery]("state").Enum, rule.States()},
		{statedRulesOf[shape.FiresQuery]("status").Enum, fire.Statuses()},
		{statedRulesOf[shape.NewNotificationRule]("trigger").Enum, trigger.Names()},
		{statedRulesOf[shape.NotificationRulePatch]("trigger").Enum, trigger.Names()},
	} {
		if fmt.Sprint(c[0]) != fmt.Sprint(c[1]) {
			t.Errorf("stated %v, want %v", c[0], c[1])
		}
	}
}
