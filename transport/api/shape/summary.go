package shape

// SummaryQuery narrows a Summary.
type SummaryQuery struct {
	Project    string `json:"project" check:"min=1,max=200" doc:"Slug: leave the other projects out"`
	CountsOnly bool   `json:"counts_only" doc:"Leave out last_hour and unserved, which cost more"`
}

// Summary is the size and health of each plane.
type Summary struct {
	Projects []ProjectSummary `json:"projects"`
	Rooms    *int64           `json:"rooms" doc:"That the caller sees, without archived ones"`
	Archive  *ArchiveSummary  `json:"archive"`
}

// ProjectSummary is the task queues of one project.
type ProjectSummary struct {
	Slug         string         `json:"slug"`
	Name         string         `json:"name"`
	InUse        bool           `json:"in_use" doc:"It has an agent, a task or a schedule"`
	Workers      *WorkerSummary `json:"workers"`
	Queues       *QueueSummary  `json:"queues"`
	OpenFailures *int64         `json:"open_failure_groups"`
	OpenCommands *int64         `json:"open_commands" doc:"Pending or dispatched"`
	LastHour     *Throughput    `json:"last_hour"`
}

// WorkerSummary counts the workers of a project.
type WorkerSummary struct {
	Online  int64 `json:"online"`
	Offline int64 `json:"offline" doc:"Went offline in the last 24 hours without a known shutdown, and were not replaced"`
}

// QueueSummary counts the queues of a project.
type QueueSummary struct {
	Total     int64  `json:"total"`
	WithDepth int64  `json:"with_depth" doc:"Queues whose depth is known"`
	Waiting   int64  `json:"waiting" doc:"Tasks in those"`
	Unserved  *int64 `json:"unserved" doc:"Queues without a worker"`
}

// Throughput counts the attempts that ended.
type Throughput struct {
	Finished int64 `json:"finished"`
	Failed   int64 `json:"failed"`
}

// FailureRate is the share of failed attempts, or nil if none ended.
func (t Throughput) FailureRate() *float64 {
	if t.Finished == 0 {
		return nil
	}
	return new(float64(t.Failed) / float64(t.Finished))
}

// ArchiveSummary counts daemons and jobs.
type ArchiveSummary struct {
	Daemons       int64 `json:"daemons"`
	DaemonsOnline int64 `json:"daemons_online"`
	OpenJobs      int64 `json:"open_jobs"`
}
