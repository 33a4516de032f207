package console_test

import (
	"strings"
	"testing"
)

func TestAnOrderNumberFindsNoOtherOrdersTask(t *testing.T) {
	r := newTaskRig(t)
	for id, name := range map[string]string{"81723abc-0b0e-4711-9c58-5a1d0d950017": "by.uuid", "12345678aaaa4711bbbb5a1d0d950017": "by.hex",
		"order-47110": "by.order"} {
		r.fail("celery:"+id, name, "user")
	}
	for text, want := range map[string]string{"81723": "", "4711": "", "950017": "", "order-4711": "", "d950": "",
		"81723abc": "by.uuid", "81723ABC-0b0e": "by.uuid", "12345678": "by.hex", "47110": "by.order", "Order-47110": "by.order", "der-": "by.order"} {
		page := r.get(tasksAt + "?q=" + text).html
		for _, name := range []string{"by.uuid", "by.hex", "by.order"} {
			if strings.Contains(page, ">"+name+"<") != (name == want) {
				t.Errorf("a search for %s should find only %q; wrong about %s", text, want, name)
			}
		}
	}
}
