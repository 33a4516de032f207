package console_test

import (
	"path/filepath"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

func TestProposalSkipsAndListsRetriedTasks(t *testing.T) {
	t.Parallel()
	r := newProposalRig(t)
	r.olga.post(r.proposeRetry("a") + "/approve").shows()
	r.answer("retry_task", "new", "")
	r.roomSays("The task was queued again.")
	r.fail("celery:b", "mail.send", "to")
	card := r.propose("bulk_retry", "", "task_ids", []string{"a", "b"})
	r.olga.post(card+"/approve").shows("retry 1 task", "Skipping 1 task already retried: a")
	r.answer(`"task_id":"b"`, "new2", "")
}

func TestPagesAndCardsSayThatRetriesAreUnknownAfterARestore(t *testing.T) {
	t.Parallel()
	r := newProposalRig(t)
	r.fail("celery:a", "mail.send", "cc")
	r.fail("celery:b", "mail.send", "to")
	group := r.idOf("failure_groups")
	r.disconnect()
	r.s.Stop()
	backup := filepath.Join(t.TempDir(), "backup.db")
	r.s.Write(`VACUUM INTO ?`, backup)
	testkit.Must(store.Restore(t.Context(), backup, r.s.DatabasePath(), r.s.Now()))
	r.s.Restart()
	olga := signedInAs(t, r.s, "Olga@example.org", "long enough")

	const unknown = "It is unknown whether 2 tasks from before a restore were retried"
	olga.get("/").shows(unknown).lacks("nothing left to retry", "Retry 2")
	olga.get("/p/default/failures/" + group).shows(unknown).lacks("Retry 2")
	olga.get("/p/default/tasks/celery/a").shows("retried since the backup is unknown")
	olga.get("/p/default/tasks/celery/a/retry").shows("retried since the backup is unknown")
	dialog := olga.get("/p/default/failures/" + group + "/retry").shows("Skipping 2 tasks from before a restore").lacks("Retry 2")
	olga.get(dialog.leads("Include 2 tasks that may run twice…")).shows(unknown, "Retry 2 tasks", "--skip-unconfirmed=false")

	r.refuses("from before a restore", "bulk_retry", group)
	r.refuses("from before a restore", "bulk_retry", "", "task_ids", []string{"a", "b"})
	card := r.propose("retry", "a")
	const warning = "It is unknown whether 1 task from before a restore was retried"
	olga.get(r.room).shows(warning, "possibly for the second time")
	r.roomSays(warning)
	olga.post(card + "/approve").shows("Approved by Olga")
}

func TestProposalSkipsAndListsCancelledTasks(t *testing.T) {
	t.Parallel()
	r := newProposalRig(t)
	r.report("started", "celery:a", map[string]any{"task_name": "mail.send"})
	r.confirm(r.get(tasksAt + "/celery/a/cancel")).shows()
	r.answer("cancel_task", "", "")
	r.report("failed", "celery:a", map[string]any{"exception": "Refused"})
	r.fail("celery:b", "mail.send", "to")

	r.get(tasksAt + "/celery/a/retry").shows("A user cancelled this task")
	card := r.propose("bulk_retry", "", "task_ids", []string{"a", "b"})
	r.olga.post(card+"/approve").shows("retry 1 task", "Skipping 1 task that a user cancelled: a")
	r.answer(`"task_id":"b"`, "new", "")
}
