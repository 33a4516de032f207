package main

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	t.Setenv("SIGNALBOX_LEFT_OUT", "")
	var many []event
	for i := range slowest + 1 {
		many = append(many, event{"pass", "p", fmt.Sprint("T", i), "", float64(i)})
	}
	says := func(test, text string) event { return event{"output", "p", test, text + "\n", 0} }
	ends := func(test, action string) event { return event{action, "p", test, "", 0} }
	for name, c := range map[string]struct {
		events       []event
		status       string
		shown, quiet string
	}{
		"passed":            {[]event{says("A", "chatter"), ends("A", "pass"), says("", "ok  \tp"), ends("", "pass")}, "0", "ok  \tp|1 passed, 0 failed", "chatter"},
		"failed":            {[]event{says("A", "chatter"), says("B", "why"), ends("A", "pass"), ends("B", "fail"), ends("", "fail")}, "1", "why|FAILED p B|1 failed", "chatter"},
		"cause at the end":  {[]event{says("A", "  a.go:1: other"), says("B/x", "  b.go:7: why"), says("B/x", "  b.go:8: more"), says("B/x", "  FAIL: last"), ends("B/x", "fail"), ends("B", "fail"), ends("", "fail")}, "1", "FAILED p B\n    b.go:7: why\n    FAIL: last\n", "FAILED p\n"},
		"panic at the end":  {[]event{says("A", "  a.go:1: chatter"), says("A", "panic: why"), says("A", "\ttesting.go:9 +0x2"), ends("A", "fail"), ends("", "fail")}, "1", "FAILED p A\n    panic: why\n0 passed", "FAILED p\n"},
		"never ended":       {[]event{says("A", "panic: timed out"), ends("", "fail")}, "1", "panic: timed out|FAILED p\n", "0 failed"},
		"race told by A":    {[]event{says("A", "WARNING: DATA RACE"), says("A", "stack"), ends("A", "pass"), ends("", "fail")}, "1", "DATA RACE\nstack", "0 failed"},
		"does not compile":  {[]event{{Action: "build-output", Output: "undefined: x\n"}, ends("", "fail")}, "1", "undefined: x", "0 failed"},
		"skipped":           {[]event{says("A", "chatter"), says("A", "  no caddy"), says("B", "b"), says("A", "--- SKIP: A"), ends("A", "skip")}, "0", "skipped p A: no caddy\n|1 skipped", "chatter"},
		"need root":         {[]event{says("A/x", "  a.go:1: needs root"), ends("A/x", "skip"), says("A/y", "  a.go:1: needs root"), ends("A/y", "skip"), says("B", "  b.go:1: needs root"), says("B", "  log of a script"), ends("B", "skip")}, "0", "for want of root, wholly or in part: 2 of the tests\n", "skipped p"},
		"too slow":          {[]event{says("A", "  a.go:1: too slow for -short"), ends("A", "skip")}, "0", "1 skipped", "skipped p"},
		"slowest first":     {many, "0", "tests:\n  10.0s  p T10\n   9.0s  p T9\n", "T0"},
		"parallel subtests": {[]event{{"pass", "p", "A/x", "", 7}, ends("A", "pass")}, "0", "7.0s  p A\n|1 passed", "A/x"},
	} {
		t.Run(name, func(t *testing.T) {
			var in, out strings.Builder
			for _, e := range c.events {
				if err := json.NewEncoder(&in).Encode(e); err != nil {
					t.Fatal(err)
				}
			}
			err := run([]string{"sh", "-c", `printf %s "$1"; exit $2`, "sh", in.String(), c.status}, &out)
			if (err == nil) != (c.status == "0") {
				t.Errorf("status %s gave %v", c.status, err)
			}
			for text := range strings.SplitSeq(c.shown, "|") {
				if !strings.Contains(out.String(), text) {
					t.Errorf("%q is not in\n%s", text, &out)
				}
			}
			if strings.Contains(out.String(), c.quiet) {
				t.Errorf("%q is in\n%s", c.quiet, &out)
			}
		})
	}
}
