package config

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

func TestRetiredKeyWarnsFromEverySourceAndChangesNothing(t *testing.T) {
	retired := func() []binding {
		return []binding{key("former.size", intValue{new(7), 0, 10}, "Set agent.other instead.", "", z4j("Z4J_FORMER_SIZE"))}
	}
	for origin, opts := range map[string]LoadOptions{
		"s.toml:2":                  {File: write(t, "s.toml", "[former]\nsize = 7\n")},
		"env SIGNALBOX_FORMER_SIZE": {Env: []string{"SIGNALBOX_FORMER_SIZE=3"}},
		"env Z4J_FORMER_SIZE":       {Env: []string{"Z4J_FORMER_SIZE=3"}},
		"flag --former-size":        {Flags: map[string]string{"former.size": "3"}},
	} {
		c, _, warnings, err := load(opts, retired())
		got := fmt.Sprint(warnings)
		if err != nil || len(warnings) != 1 || !strings.Contains(got, "former.size: is retired") ||
			!strings.Contains(got, origin+"). Set agent.other instead.") || !reflect.DeepEqual(c, Default()) {
			t.Errorf("%s: %v, %s", origin, err, got)
		}
	}
	if _, _, warnings, err := load(LoadOptions{}, retired()); err != nil || len(warnings) > 0 {
		t.Errorf("where it is not set: %v, %v", err, warnings)
	}
}
