package server_test

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"signalbox/appliance/appliancetest"
	"signalbox/appliance/config"
	"signalbox/appliance/daemonconfig"
)

// TestPublicSurface guards the promise that routes, keys and metrics go on working. Package commands does so for flags.
func TestPublicSurface(t *testing.T) {
	t.Parallel()
	a := appliancetest.Start(t).Appliance()
	appliancetest.Surface(t, "keys", append(serverKeys(), tomlKeys(reflect.TypeFor[daemonconfig.Config](), "daemon ")...))
	appliancetest.Surface(t, "routes", a.Patterns())
	appliancetest.Surface(t, "metrics", ownMetrics(a.Collector()))
}

func serverKeys() (lines []string) {
	for _, k := range config.Keys() {
		lines = append(lines, fmt.Sprintf("server %s = %s", k.Path, k.Default))
		for _, variable := range slices.Concat(k.Env, k.Z4J) {
			lines = append(lines, fmt.Sprintf("server %s $%s", k.Path, variable))
		}
	}
	return lines
}

func tomlKeys(section reflect.Type, prefix string) (lines []string) {
	for f := range section.Fields() {
		if !f.IsExported() {
			continue
		}
		typ, name := f.Type, prefix+f.Tag.Get("toml")
		if typ.Kind() == reflect.Slice {
			typ = typ.Elem()
		}
		if typ.Kind() == reflect.Struct {
			lines = append(lines, tomlKeys(typ, name+".")...)
		} else {
			lines = append(lines, name)
		}
	}
	return lines
}

// ownMetrics lists names and labels, without those of Go and the process, which follow the toolchain.
func ownMetrics(c prometheus.Collector) (lines []string) {
	descs := make(chan *prometheus.Desc)
	go func() {
		defer close(descs)
		c.Describe(descs)
	}()
	own := regexp.MustCompile(`fqName: "((?:signalbox|z4j)_\w+)".* constLabels: (\{.*?\}), variableLabels: (\{.*?\})`)
	for d := range descs {
		if m := own.FindStringSubmatch(d.String()); m != nil {
			lines = append(lines, m[1]+" "+m[2]+" "+m[3])
		}
	}
	return lines
}
