package bulkretry_test

import (
	"slices"
	"testing"
	"time"
)

func TestATaskIsNotRetriedTogetherWithWhatItsUnconfirmedRetryMade(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	fail := func(id, args string) {
		r.clock.Advance(time.Second)
		r.fail(id)
		r.exec(`UPDATE tasks SET args = ?, kwargs = '{}' WHERE task_id = ?`, args, id)
	}
	fail("earlier", `[2]`)
	fail("arrived", `[1]`)
	fail("vanished", `[2]`)
	r.retryOne("arrived", false)
	r.retryOne("vanished", false)
	if _, err := r.claim(); err != nil {
		t.Fatal(err)
	}
	if err := r.sweep(time.Hour); err != nil {
		t.Fatal(err)
	}
	fail("made", `[1]`)
	fail("other", `[3]`)

	q := r.request("")
	q.DryRun, q.SkipUnconfirmed = true, new(false)
	s, err := r.service.Start(t.Context(), operator, q)
	if err != nil {
		t.Fatal(err)
	}
	var ids []string
	for _, task := range s.Plan.Tasks {
		ids = append(ids, task.TaskID)
	}
	if want := []string{"earlier", "vanished", "made", "other"}; !slices.Equal(ids, want) {
		t.Errorf("it would retry %v, want %v", ids, want)
	}
}
