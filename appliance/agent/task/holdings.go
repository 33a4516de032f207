package task

import (
	"time"

	"signalbox/store"
)

// Holdings counts the tasks that the last process of an offline worker has taken and not finished.
type Holdings struct {
	Running    int64
	Prefetched int64 // received and not started
}

// HoldingsOf is too costly for every check, since it decodes the history of each received task.
func HoldingsOf(tx store.Reader, projectNo int64, w *Worker) (h Holdings, err error) {
	h.Running, err = countLastRunning(tx, projectNo, w)
	if err != nil || w.Engine != streamEngine {
		return h, err
	}
	own, startedAt, err := selectProcessOf(tx, w)
	if err != nil {
		return h, err
	}
	histories, err := selectReceivedHistories(tx, projectNo)
	if err != nil {
		return h, err
	}
	processes := processFinder{tx: tx}
	for _, history := range histories {
		p, err := processes.of(&watchedTask{LostTask: LostTask{Engine: streamEngine}, history: history})
		if err != nil {
			return h, err
		}
		isOwn := w.Bound && p.hash == own
		if steps := historyOf(streamEngine, &Head{History: history}); steps.streamHeardLastReceipt() {
			receipt := &steps.steps[len(steps.steps)-1]
			isRecent := !time.UnixMicro(receipt.reportOf(streamReporter).at).Before(startedAt)
			isOwn = isOwn || receipt.worker == w.Name && isRecent
		}
		if isOwn {
			h.Prefetched++
		}
	}
	return h, nil
}
