package failure_test

import (
	"testing"

	"github.com/google/uuid"

	"signalbox/appliance/agent/failure"
)

// The fingerprints are those that the version before is_coarse gave these failures.
func TestStoredGroupsAreNeitherSplitNorReopened(t *testing.T) {
	t.Parallel()
	for fingerprint, failures := range map[string][][3]string{
		"57b1e9b63c181c68afbf2c426b99cede5e8cf8c58e56128dc5ce9aa702032e48": {
			{"shop.order", "ConnectionError", failure.CutOrder("post_statistics")},
			{"shop.order", "ConnectionError", failure.CutOrder("take_payment")}},
		"2c42c675e1b7ed029cb07dbebe5b548a2fc5bd349b8720458c1fe06a08c22198": {
			{"shop.fanout", "ExceptionGroup", failure.TaskGroup("look_up KeyError: 'sku'")},
			{"shop.fanout", "ExceptionGroup", failure.TaskGroup("notify TimeoutError: mail")}},
		"cbac7205951f65e2e8ecc49459fa8ab1b9e9733489031f2de55e7b5e09af7b31": {
			{"shop.a", "NotRegistered('shop.a')"}, {"shop.b", "NotRegistered('shop.b')"}},
	} {
		for _, coarse := range []bool{true, false} {
			g, stored := newRig(t, 0), uuid.New()
			g.exec(`INSERT INTO failure_groups (id, project_no, fingerprint, engine, task_name, exception_class, frames, state, state_at, failures,
first_seen_at, last_seen_at, sample_task_id, sample_exception, is_coarse) VALUES (?1, 1, ?2, 'celery', '', '', '[]', 'ignored', ?3, 1, ?3, ?3, '', '', ?4)`,
				stored, fingerprint, start, coarse)
			seen := map[uuid.UUID]bool{}
			for _, f := range failures {
				failed := g.task(f[0], f[1])
				failed.Traceback = f[2]
				group := g.record(failed)
				if (group.ID == stored) != coarse || (group.State == failure.Ignored) != coarse || !coarse && seen[group.ID] {
					t.Errorf("%s, coarse %v: counted in the %s group %v", f[1], coarse, group.State, group.Identity)
				}
				seen[group.ID] = true
			}
		}
	}
}
