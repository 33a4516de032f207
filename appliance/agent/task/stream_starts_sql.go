package task

import (
	"time"

	"signalbox/store"
)

// selectCountingSince returns zero until a subscription has lasted long enough to hear every worker.
func selectCountingSince(tx store.Reader, projectNo int64) (since time.Time, err error) {
	err = tx.QueryRow(`SELECT counting_since FROM event_streams WHERE project_no = ?`, projectNo).Scan(&since)
	return since, err
}

// setCountingSince keeps an earlier time.
func setCountingSince(tx *store.Tx, projectNo int64, since time.Time) error {
	_, err := tx.Exec(`UPDATE event_streams SET counting_since = ? WHERE project_no = ? AND counting_since IS NULL`, since, projectNo)
	return err
}

func selectStartCounts(tx store.Reader, projectNo int64) (map[countedProcess]*startCount, error) {
	counts := map[countedProcess]*startCount{}
	err := store.Each(tx, func(row *store.Row) error {
		var process countedProcess
		var count startCount
		err := row.Scan(&process.worker, &process.pid, &count.reported, &count.reportedAt, &count.heardSince)
		counts[process] = &count
		return err
	}, `SELECT worker, pid, reported, reported_at, heard_since FROM event_stream_processes WHERE project_no = ?`, projectNo)
	return counts, err
}

// setStartCount deletes the process if its count is nil.
func setStartCount(tx *store.Tx, projectNo int64, process countedProcess, count *startCount) error {
	if count == nil {
		_, err := tx.Exec(`DELETE FROM event_stream_processes WHERE project_no = ? AND worker = ? AND pid = ?`, projectNo, process.worker, process.pid)
		return err
	}
	_, err := tx.Exec(`REPLACE INTO event_stream_processes (project_no, worker, pid, reported, reported_at, heard_since) VALUES (?, ?, ?, ?, ?, ?)`,
		projectNo, process.worker, process.pid, count.reported, count.reportedAt, count.heardSince)
	return err
}

// addUnheardStarts changes nothing in a project's first subscription, which follows no gap.
func addUnheardStarts(tx *store.Tx, projectNo int64, gapEnd time.Time, starts int64) error {
	_, err := tx.Exec(`UPDATE event_stream_gaps SET unheard_starts = unheard_starts + ?3 WHERE project_no = ?1 AND until = ?2
AND since = (SELECT max(since) FROM event_stream_gaps WHERE project_no = ?1 AND until = ?2)`, projectNo, gapEnd, starts)
	return err
}

// selectUnheardStarts returns those of a gap that no task has used up.
func selectUnheardStarts(tx store.Reader, projectNo int64, gapEnd time.Time) (starts int64, err error) {
	err = tx.QueryRow(`SELECT coalesce(sum(max(unheard_starts, 0)), 0) FROM event_stream_gaps WHERE project_no = ? AND until = ?`,
		projectNo, gapEnd).Scan(&starts)
	return starts, err
}

// gapWithStarts is a gap in which workers have started tasks.
type gapWithStarts struct {
	since, until time.Time
	unheard      int64
}

// selectGapsWithStarts returns those that ended after the time, the oldest first.
func selectGapsWithStarts(tx store.Reader, projectNo int64, after time.Time) ([]gapWithStarts, error) {
	return store.All(tx, func(row *store.Row) (g gapWithStarts, err error) {
		err = row.Scan(&g.since, &g.until, &g.unheard)
		return g, err
	}, `SELECT since, until, unheard_starts FROM event_stream_gaps WHERE project_no = ? AND until > ? AND unheard_starts > 0 ORDER BY until`,
		projectNo, after)
}

// countStartsByAgents counts the newest tasks that started in a gap, and whose start only an agent has reported.
func countStartsByAgents(tx store.Reader, projectNo int64, g gapWithStarts) (starts int64, err error) {
	err = store.Each(tx, func(row *store.Row) error {
		var head Head
		err := row.Scan(&head.History)
		start := historyOf(streamEngine, &head).last(func(s *step) bool { return s.kind == stepStarted })
		if start != nil && start.reportOf(streamReporter) == nil {
			starts++
		}
		return err
	}, `SELECT history FROM tasks NOT INDEXED WHERE task_no > (SELECT max(task_no) FROM tasks) - ? AND project_no = ? AND engine = 'celery'
AND started_at BETWEEN ? AND ?`, waitingWindow, projectNo, g.since, g.until)
	return starts, err
}

func useUpUnheardStart(tx *store.Tx, projectNo int64, g gapWithStarts) error {
	_, err := tx.Exec(`UPDATE event_stream_gaps SET unheard_starts = unheard_starts - 1 WHERE project_no = ? AND until = ? AND since = ?`,
		projectNo, g.until, g.since)
	return err
}
