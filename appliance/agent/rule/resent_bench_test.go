package rule

import (
	"fmt"
	"testing"

	"signalbox/appliance/agent/task/retry"
	"signalbox/appliance/appliancetest/testkit"
	"signalbox/store"
)

// BenchmarkFindResent has 200,000 tasks of one name, of which every twentieth has failed.
func BenchmarkFindResent(b *testing.B) {
	r := newRig(b)
	r.failWith("t", order(0))
	r.succeedOthers(200_000)
	r.exec(`UPDATE tasks SET name = 'mail', args = json_array(task_no % 150001, 'welcome'), kwargs = '{}',
		state = iif(task_no % 20 = 0, 'failure', 'success')`)
	r.indexTasks()
	var failed []retry.Target
	for i := 19; i < 200_000; i += 20 {
		failed = append(failed, retry.Target{ProjectNo: r.project.No, Engine: "celery", TaskID: fmt.Sprint("t", i)})
	}
	for _, n := range []int{1, len(failed)} {
		b.Run(fmt.Sprint(n, " failures"), func(b *testing.B) {
			for b.Loop() {
				testkit.NoError(b, r.db.View(b.Context(), func(tx store.Reader) error {
					_, err := retry.FindResent(tx, failed[:n]...)
					return err
				}))
			}
		})
	}
}
