package engine

import (
	"flag"
	"os"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the table in the manual")

func TestTheManualHasTheTable(t *testing.T) {
	const page, begin, end = "../../../docs/engines.md", "<!-- engines -->\n", "<!-- /engines -->"
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, _ := strings.Cut(string(text), begin)
	_, after, _ := strings.Cut(rest, end)
	want := before + begin + markdown() + end + after
	if *update {
		err = os.WriteFile(page, []byte(want), 0o644)
	} else if string(text) != want {
		t.Errorf("%s is out of date: go test ./appliance/agent/engine -update", page)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func markdown() string {
	yesIf := func(can bool) string { return map[bool]string{true: "yes"}[can] }
	rows := []struct {
		name string
		cell func(Engine) string
	}{
		{"", func(e Engine) string { return e.Title }},
		{"---", func(Engine) string { return "---" }},
		{"a task's queue", func(e Engine) string { return yesIf(e.ReportsQueue) }},
		{"its arguments", func(e Engine) string { return yesIf(e.ReportsArgs) }},
		{"its exception", func(e Engine) string { return yesIf(e.ReportsError) }},
		{"the engine's own retries", func(e Engine) string {
			return map[bool]string{true: "yes", false: "at the next start"}[e.ReportsRetries]
		}},
		{"retry", func(e Engine) string {
			return map[Retry]string{ByReference: "yes", WithArguments: "with arguments"}[e.Retry]
		}},
		{"bulk retry", func(e Engine) string { return yesIf(e.RetriesInBulk()) }},
		{"retry by a rule", func(e Engine) string {
			if e.RuleObstacle(false) != "" && e.RuleObstacle(true) == "" {
				return "with `--recorded-arguments`"
			}
			return yesIf(e.RuleObstacle(false) == "")
		}},
		{"cancel", func(e Engine) string { return yesIf(e.Cancel) }},
	}
	var out strings.Builder
	for _, row := range rows {
		out.WriteString("| " + row.name + " |")
		for _, e := range All() {
			out.WriteString(" " + row.cell(e) + " |")
		}
		out.WriteString("\n")
	}
	return out.String()
}
