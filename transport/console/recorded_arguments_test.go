package console_test

import (
	"regexp"
	"strings"
	"testing"
)

func TestRecordedArgumentsNeedTheUsersTick(t *testing.T) {
	t.Parallel()
	r := newTaskRig(t)
	r.fail("celery:a", "shop.refund", "amount")
	box := regexp.MustCompile(`<input type="checkbox" name="recorded_arguments"[^>]*>`)
	single := r.get("/p/default/tasks/celery/a").leads("Retry…")
	for _, path := range []string{"/p/default/bulk-retries/new?name=shop.refund", single} {
		dialog := r.get(path)
		if got := box.FindString(dialog.html); got == "" || strings.Contains(got, "checked") {
			t.Errorf("%s has the box %q", path, got)
		}
	}
}
