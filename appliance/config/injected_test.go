package config

import (
	"strings"
	"testing"
)

func TestVariablesOfPlatformsAreNoSettings(t *testing.T) {
	env := []string{"SIGNALBOX_VERSION=0.2.0", "SIGNALBOX_TAG=latest", "SIGNALBOX_IMAGE=signalbox", "SIGNALBOX_IMAGE_TAG=1"}
	for _, service := range []string{"SIGNALBOX_", "SIGNALBOX_METRICS_", "SIGNALBOX_SERVER_"} {
		for link := range strings.FieldsSeq(`SERVICE_HOST=192.0.2.5 SERVICE_HOST=2001:db8::5 SERVICE_PORT=7700 SERVICE_PORT_HTTP_API=7700
			PORT=tcp://192.0.2.5:7700 PORT_7700_TCP=tcp://192.0.2.5:7700 PORT_7700_TCP_PROTO=tcp PORT_7700_TCP_PORT=7700 PORT_53_UDP_ADDR=192.0.2.5`) {
			env = append(env, service+link)
		}
	}
	if _, _, warnings, err := Load(LoadOptions{Env: env}); err != nil || len(warnings) > 0 {
		t.Fatal(err, warnings)
	}
	for _, name := range []string{"SIGNALBOX_PORT", "SIGNALBOX_SERVER_PORT", "SIGNALBOX_SERVICE_LISTEN", "SIGNALBOX_LISEN", "SIGNALBOX_VERSIONS"} {
		if _, _, _, err := Load(LoadOptions{Env: append(env, name+"=8080")}); err == nil || !strings.Contains(err.Error(), name+": unknown variable") {
			t.Errorf("%s: %v", name, err)
		}
	}
	for _, key := range Keys() {
		for _, name := range key.Env {
			if injected(name + "=1") {
				t.Errorf("the setting %s would be ignored", name)
			}
		}
	}
}
