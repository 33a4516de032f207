package schedule

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/store"
)

// An entry of Celery beat is doubled when several live processes report it and its runs show several senders. Reports alone prove
// nothing: a standby reports too, and so does every process of a Django application.

// namedProcesses is how many processes a message names.
const namedProcesses = 6

// Doubled is a schedule that more than one scheduler sends.
type Doubled struct {
	Schedule
	Since, LastAt time.Time
	Processes     []string // those that report it, oldest first
}

// Why names the processes and says what to do.
func (d *Doubled) Why() string {
	names := strings.Join(d.Processes[:min(len(d.Processes), namedProcesses)], ", ")
	if more := len(d.Processes) - namedProcesses; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Sprintf("More than one Celery beat seems to be running. %d processes report the same entries, oldest first: %s. Stop every beat but one.",
		len(d.Processes), names)
}

type processKey struct {
	agentNo int64
	worker  string
}

// beatReport is the latest report of one process.
type beatReport struct {
	process   string
	schedules map[int64]bool
}

// beatReports are kept in memory, since every process reports again when it reconnects.
type beatReports struct {
	mu        sync.Mutex
	byProject map[int64]map[processKey]beatReport // an inner map is replaced, never changed
}

func (b *beatReports) of(projectNo int64) map[processKey]beatReport {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.byProject[projectNo]
}

// put also forgets the processes that are not among the live ones.
func (b *beatReports) put(from agent.Peer, schedules map[int64]bool, live []liveProcess) {
	b.mu.Lock()
	defer b.mu.Unlock()
	reports := map[processKey]beatReport{}
	for _, p := range live {
		if report, ok := b.byProject[from.ProjectNo][p.processKey]; ok {
			reports[p.processKey] = report
		}
	}
	name := from.Host
	if from.PID != 0 {
		name = fmt.Sprintf("pid %d on %s", from.PID, from.Host)
	}
	reports[processKey{from.AgentNo, from.Worker}] = beatReport{name, schedules}
	if b.byProject == nil {
		b.byProject = map[int64]map[processKey]beatReport{}
	}
	b.byProject[from.ProjectNo] = reports
}

// noteReport takes whether each listed schedule is a reported one.
func (s *Schedules) noteReport(tx *store.Tx, from agent.Peer, scheduler string, listed map[int64]bool) error {
	if scheduler != celeryBeat {
		return nil
	}
	live, err := possibleSchedulers(tx, from.ProjectNo)
	if err != nil {
		return err
	}
	tx.AfterCommit(func() { s.beats.put(from, listed, live) })
	return nil
}

// ListDoubled returns the doubled schedules of a project, by name.
func (s *Schedules) ListDoubled(tx store.Reader, projectNo int64) (all []Doubled, err error) {
	reports := s.beats.of(projectNo)
	if len(reports) < 2 {
		return nil, nil
	}
	live, err := possibleSchedulers(tx, projectNo)
	if err != nil {
		return nil, err
	}
	live = slices.DeleteFunc(live, func(p liveProcess) bool { return reports[p.processKey].schedules == nil })
	if len(live) < 2 {
		return nil, nil
	}
	entries, err := soleSenders(tx, projectNo)
	if err != nil {
		return nil, err
	}
	for i := range entries {
		entry := &entries[i]
		reporters := slices.DeleteFunc(slices.Clone(live), func(p liveProcess) bool { return !reports[p.processKey].schedules[entry.No] })
		if len(reporters) < 2 {
			continue
		}
		runs, err := latestRuns(tx, entry.No)
		if err != nil {
			return nil, err
		}
		r := entry.rhythmOf(runs, len(reporters), tx.Now())
		if !r.isDoubled() || reporters[1].since.After(r.doubledAt.Add(maxSkew)) {
			continue
		}
		d := Doubled{Schedule: *entry, Since: r.doubledSince, LastAt: r.doubledAt}
		for _, p := range reporters {
			d.Processes = append(d.Processes, reports[p.processKey].process)
		}
		all = append(all, d)
	}
	return all, nil
}

// RanOnce reports whether the latest slot of a reported schedule has exactly one run.
func RanOnce(tx store.Reader, projectNo int64, id uuid.UUID) (bool, error) {
	s, err := ByID(tx, projectNo, id)
	if err != nil {
		return false, err
	}
	runs, err := latestRuns(tx, s.No)
	return s.rhythmOf(runs, 1, tx.Now()).ranOnce, err
}
