package guide

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
)

const (
	idPattern   = `[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}|[0-9a-f]{8,}`
	datePattern = `\d{4}-\d\d-\d\d`
	timePattern = `\d\d:\d\d(?::\d\d(?:\.\d+)?)?`
)

var (
	id     = regexp.MustCompile(`\b(?:` + idPattern + `)\b`)
	varies = regexp.MustCompile(`( ?… ?)|(\d{8}T\d{6})|(` + datePattern + `)|(` + timePattern + `)|(` + id.String() + `)`)
	// variants has the replacement for each group of varies. Only ids are captured.
	variants = []string{`.*?`, `\d{8}T\d{6}`, datePattern, timePattern, `(` + idPattern + `)`}
)

// ids maps the example ids of a page to the real ones.
type ids map[string]string

// match checks that the shown lines occur in the output in their order, and then learns the ids in them.
func (known ids) match(shown []string, output string) error {
	rest, found := strings.Split(output, "\n"), ids{}
	for _, line := range shown {
		if line = squeeze(line); line == "" || line == "…" {
			continue
		}
		pattern, examples := compile(line)
		var groups []string
		for ; groups == nil; rest = rest[1:] {
			if len(rest) == 0 {
				return fmt.Errorf("the output lacks %q", line)
			}
			groups = pattern.FindStringSubmatch(squeeze(rest[0]))
		}
		for i, example := range examples {
			found[example[:8]], found[example] = groups[i+1][:8], groups[i+1]
		}
	}
	maps.Copy(known, found)
	return nil
}

func (known ids) replace(command string) string {
	return id.ReplaceAllStringFunc(command, func(example string) string {
		if actual, ok := known[example]; ok {
			return actual
		}
		return example
	})
}

func compile(line string) (pattern *regexp.Regexp, examples []string) {
	source, end := "^", 0
	for _, at := range varies.FindAllStringSubmatchIndex(line, -1) {
		group := 0
		for at[2+2*group] < 0 {
			group++
		}
		if group == len(variants)-1 {
			examples = append(examples, line[at[0]:at[1]])
		}
		source, end = source+regexp.QuoteMeta(line[end:at[0]])+variants[group], at[1]
	}
	return regexp.MustCompile(source + regexp.QuoteMeta(line[end:]) + "$"), examples
}

func squeeze(line string) string { return strings.Join(strings.Fields(line), " ") }
