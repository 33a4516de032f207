package attention

import (
	"context"
	"slices"

	"signalbox/appliance/access"
	"signalbox/appliance/agent/task/watch"
	"signalbox/appliance/agent/trend"
	"signalbox/store"
)

// Summary is the size and health of each plane. Its figures are counted in the database, never from a list that may be cut. A part
// that the caller may not read is nil.
type Summary struct {
	Projects []ProjectSummary
	Rooms    *int64
	Archive  *ArchiveCounts
}

// ProjectSummary is the task queues of one project.
type ProjectSummary struct {
	Slug, Name   string
	InUse        bool // it has an agent, a task or a schedule
	Workers      *WorkerCounts
	Queues       *QueueCounts
	OpenFailures *int64
	OpenCommands *int64
	LastHour     *Throughput
}

// WorkerCounts counts as offline the workers that are down: one that was shut down or replaced is no alarm.
type WorkerCounts struct{ Online, Offline int64 }

// QueueCounts describes the queues of a project.
type QueueCounts struct {
	Total     int64
	WithDepth int64 // queues whose depth is known
	Waiting   int64 // tasks in those
	Unserved  *int64
}

// Throughput counts the attempts that ended.
type Throughput struct{ Finished, Failed int64 }

// ArchiveCounts describes the archive.
type ArchiveCounts struct{ Daemons, DaemonsOnline, OpenJobs int64 }

// Summarize returns what the caller may read. With countsOnly it leaves out LastHour and Unserved, and is cheap enough for every page.
func (s *Service) Summarize(ctx context.Context, q Query, countsOnly bool) (out Summary, err error) {
	projects, err := s.src.Access.ListProjects(ctx, false)
	if err != nil {
		return out, err
	}
	err = s.src.Store.View(ctx, func(tx store.Reader) (err error) {
		for _, p := range projects {
			if q.Project != "" && q.Project != p.Slug || access.Reaches(q.Who, &p.ID) != nil {
				continue
			}
			summary, err := survey{Service: s, tx: tx, project: p, query: q}.summarize(countsOnly)
			if err != nil {
				return err
			}
			if summary.Workers != nil || summary.Queues != nil || summary.OpenFailures != nil || summary.OpenCommands != nil {
				out.Projects = append(out.Projects, summary)
			}
		}
		if q.InRooms != nil {
			if out.Rooms, err = countRooms(tx, *q.InRooms); err != nil {
				return err
			}
		}
		if s.src.Archive != nil && q.reads("archive", nil) {
			out.Archive, err = countArchive(tx)
		}
		return err
	})
	if err != nil || out.Archive == nil {
		return out, err
	}
	// The stored state outlasts a connection, and a restart of the server.
	daemons, err := s.src.Archive.Daemons.Daemons(ctx)
	for _, d := range daemons {
		if d.Online && d.Attached {
			out.Archive.DaemonsOnline++
		}
	}
	return out, err
}

func (v survey) summarize(countsOnly bool) (ProjectSummary, error) {
	p, err := countProject(v.tx, v.project.No)
	if err != nil {
		return p, err
	}
	p.Slug, p.Name = v.project.Slug, v.project.Name
	reads := func(resource string) bool { return v.query.reads(resource, &v.project.ID) }
	if !reads("workers") {
		p.Workers = nil
	}
	if !reads("queues") {
		p.Queues = nil
	}
	if !reads("failures") {
		p.OpenFailures = nil
	}
	if !reads("commands") {
		p.OpenCommands = nil
	}
	if countsOnly {
		return p, nil
	}
	if p.Queues != nil {
		unserved, err := v.unservedQueues()
		if err != nil {
			return p, err
		}
		p.Queues.Unserved = new(int64(len(unserved)))
	}
	if reads("stats") {
		n, err := trend.LastHour(v.tx, v.project.No)
		if err != nil {
			return p, err
		}
		p.LastHour = &Throughput{Finished: n.Succeeded + n.Failed, Failed: n.Failed}
	}
	return p, nil
}

func (v survey) unservedQueues() ([]watch.UnservedQueue, error) {
	queues, err := watch.UnservedQueues(v.tx, v.project.No, v.src.Backlog)
	return slices.DeleteFunc(queues, v.isWithinGrace), err
}
