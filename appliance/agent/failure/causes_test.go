package failure

import (
	"slices"
	"strings"
	"testing"
)

// CutOrder is a traceback that Celery's agent has cut after the frame of the function.
func CutOrder(function string) string {
	return "Traceback (most recent call last):\n  File \"/v/site-packages/net/client.py\", line 0, in connect\n    dial()\nOSError: refused\n\n" +
		chainContext + "\n\nTraceback (most recent call last):\n  File \"/srv/app/shop/tasks.py\", line 9, in order\n    go()\n" +
		"  File \"/srv/app/shop/tasks.py\", line 4, in " + function + "\n    session.get(url)\n  File \"/srv/ve\n[... traceback truncated ...]"
}

// TaskGroup is the traceback of an exception group. Each part is "FUNCTION EXCEPTION".
func TaskGroup(parts ...string) string {
	text := "  + Exception Group Traceback (most recent call last):\n  |   File \"/srv/app/shop/tasks.py\", line 20, in main\n" +
		"  |     async with asyncio.TaskGroup() as g:\n  | ExceptionGroup: unhandled errors in a TaskGroup\n  +-"
	for _, part := range parts {
		function, exception, _ := strings.Cut(part, " ")
		text += "+---------------- 1 ----------------\n    | Traceback (most recent call last):\n" +
			"    |   File \"/srv/app/shop/tasks.py\", line 5, in " + function + "\n    |     work()\n    | " + exception + "\n    "
	}
	return text + "+------------------------------------\n"
}

func TestCauseOfCutTracebacksAndExceptionGroups(t *testing.T) {
	t.Parallel()
	const mark = "\n[... traceback truncated ...]"
	sku := TaskGroup("look_up KeyError: 'sku'")
	upTo := func(text, end string) string { return text[:strings.Index(text, end)+len(end)] + mark }
	head, _, _ := strings.Cut(sku, "    | Traceback")
	nested := head + strings.ReplaceAll("  "+strings.Replace(sku, "+ Exception", "| Exception", 1), "\n  ", "\n    ")
	for name, tt := range map[string]struct{ exception, traceback, want string }{
		"a whole last frame":         {"ConnectionError", CutOrder("take_payment"), "ConnectionError take_payment order"},
		"cut at the end of its line": {"ConnectionError", upTo(CutOrder("take_payment"), "in take_payment\n"), "ConnectionError take_payment order"},
		"cut within its line":        {"ConnectionError", upTo(CutOrder("take_payment"), "in take_pa"), "ConnectionError order"},
		"one part":                   {"ExceptionGroup", sku, "KeyError look_up main"},
		"one part, from RQ":          {TaskGroup("send smtplib.SMTPException: x"), "", "smtplib.SMTPException send main"},
		"Celery names no module":     {"ExceptionGroup", TaskGroup("send smtplib.SMTPException: x"), "SMTPException send main"},
		"the same part twice":        {"ExceptionGroup", TaskGroup("look_up KeyError: 'a'", "look_up KeyError: 'b'"), "KeyError look_up main"},
		"different parts":            {"ExceptionGroup", TaskGroup("look_up KeyError: 'a'", "notify TimeoutError"), "ExceptionGroup main"},
		"a nested group":             {"ExceptionGroup", nested, "KeyError look_up main"},
		"a part without a traceback": {"ExceptionGroup", head + "    | ValueError: x\n    +------\n", "ValueError main"},
		"cut in the part's class":    {"ExceptionGroup", upTo(sku, "| KeyEr"), "ExceptionGroup look_up main"},
		"cut in the part's message":  {"ExceptionGroup", upTo(sku, "| KeyError: 's"), "KeyError look_up main"},
		"cut in the part's header":   {"ExceptionGroup", upTo(sku, "    | Traceback"), "ExceptionGroup main"},
		"a chain after a group":      {"Declined", sku + "\n" + chainCause + "\n\n" + plain, "Declined pay charge"},
		"a table in a message":       {"Declined", plain + "+----+\n| Row: 1\n+----+\n", "Declined pay charge"},
	} {
		id := Identify("celery", "shop.order", tt.exception, tt.traceback)
		got := id.Class
		for _, f := range id.Frames {
			got += f[strings.LastIndexByte(f, ' '):]
		}
		if got != tt.want {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
	of := func(parts ...string) string {
		return Identify("celery", "a", "ExceptionGroup", TaskGroup(parts...)).Fingerprint
	}
	if both := of("f KeyError", "g OSError"); both != of("g OSError", "f KeyError", "g OSError") || both == of("f KeyError", "h OSError") {
		t.Error("groups with several parts are not told apart by the set of their causes")
	}
}

func TestClasses(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ exception, traceback, want string }{
		{"Declined('x')", plain, "billing.errors.Declined"},
		{plain, "", "billing.errors.Declined"},
		{"Local('x')", plain, "Local"}, // the traceback is that of a wrapper
		{"ConnectionError", CutOrder("f"), "ConnectionError"},
		{"ValueError: x", "", "ValueError"},
		{"ExceptionGroup", TaskGroup("f KeyError: 1"), "builtins.ExceptionGroup builtins.KeyError"},
		{"ExceptionGroup", TaskGroup("f KeyError: 1", "f OSError"), "builtins.ExceptionGroup"},
	} {
		if got := Classes(tt.exception, tt.traceback); !slices.Equal(got, strings.Fields(tt.want)) {
			t.Errorf("%.20q: %q, want %s", tt.exception, got, tt.want)
		}
	}
}
