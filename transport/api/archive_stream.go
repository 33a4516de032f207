package api

import (
	"bytes"
	"context"
	"encoding/json"
	"strconv"

	"github.com/google/uuid"

	"signalbox/appliance/archive/control/job"
	"signalbox/appliance/kit/fault"
	"signalbox/transport/api/shape"
)

// jobStream follows one job until it ends. It keeps a cursor and one page of its story.
type jobStream struct {
	*stream
	jobs ArchiveJobs
	id   uuid.UUID
	last []byte // the job as it was written last
}

// streamJob answers with the changes of a job: those of its story, and of its progress, until it has ended.
func (a *API) streamJob(c *call, q shape.StreamQuery) (out written[none], err error) {
	id := c.id("id")
	return out, a.withStream(c.w, c, q.Follows(), func(ctx context.Context, s *stream) error {
		js := &jobStream{stream: s, jobs: a.Archive.Jobs, id: id}
		watch, change, err := js.begin(ctx, a.positionOf(q.Cursor))
		if err != nil {
			return err
		}
		defer watch.Stop()
		js.answer(ctx, func() error { return js.run(ctx, watch, change) })
		return nil
	})
}

// begin finds the place in the job's story and reads from there.
func (s *jobStream) begin(ctx context.Context, at position) (*job.Watch, job.Change, error) {
	s.pos = at.seq
	if at.other {
		s.pos, s.reason = 0, gapEpoch
	}
	watch, err := s.jobs.Watch(ctx, s.id, strconv.FormatInt(s.pos, 10))
	if fault.Is(err, fault.Stale) {
		// Beyond the last entry: go on from there.
		s.reason, at.head = gapAhead, true
		watch, err = s.jobs.Watch(ctx, s.id, "0")
	}
	if err != nil {
		return nil, job.Change{}, err
	}
	change, err := watch.Next(ctx)
	for err == nil && at.head && change.More {
		change, err = watch.Next(ctx)
	}
	if err != nil {
		watch.Stop()
		return nil, change, err
	}
	if at.head {
		change.Entries = nil
		s.pos = cursorNo(change.Cursor)
	}
	return watch, change, nil
}

// cursorNo is the number in a cursor of the job engine.
func cursorNo(s string) int64 {
	n, _ := strconv.ParseInt(s, 10, 64) // it is the engine's own
	return n
}

// run writes changes until the job has ended, ctx has, or, without follow, all that is there was written.
func (s *jobStream) run(ctx context.Context, watch *job.Watch, change job.Change) (err error) {
	for {
		over := !change.More && ended(change.Job.State)
		if err := s.write(change, over); err != nil || over {
			return err
		}
		if !change.More {
			if !s.follow {
				return nil
			}
			if err := s.wait(ctx, watch.C()); err != nil {
				return err
			}
		}
		if err := s.prove(ctx); err != nil {
			return err
		}
		if change, err = watch.Next(ctx); err != nil {
			return err
		}
	}
}

// write sends what changed; nothing when that is nothing.
func (s *jobStream) write(c job.Change, over bool) error {
	shown := showJob(&c.Job)
	now, err := json.Marshal(shown)
	if err != nil {
		return err
	}
	if err := s.announceGap(s.pos); err != nil {
		return err
	}
	for i := range c.Entries {
		e := s.api.showEntry(&c.Entries[i])
		if err := s.add(shape.JobRecord{Type: "job", Cursor: e.Cursor, Entry: &e, Job: shown, More: over || c.More || i < len(c.Entries)-1}); err != nil {
			return err
		}
	}
	s.pos = cursorNo(c.Cursor)
	switch {
	case over:
		err = s.add(shape.JobRecord{Type: "end", Cursor: s.api.streamCursor(s.pos), Job: shown})
	case len(c.Entries) == 0 && !bytes.Equal(now, s.last):
		err = s.add(shape.JobRecord{Type: "job", Cursor: s.api.streamCursor(s.pos), Job: shown})
	}
	if err != nil {
		return err
	}
	s.last = now
	return s.out.Flush()
}
