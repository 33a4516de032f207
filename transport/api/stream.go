package api

import (
	"context"
	"net/http"

	"signalbox/appliance/kit/wake"
)

// streamPage is how many records are in memory at once: what a stream costs, however far behind its reader is.
const streamPage = 50

// logPage is a stretch of a project's log.
type logPage struct {
	records []any // as they are written
	next    int64 // position to go on from
	more    bool
	gap     bool
	resumed int64 // where the log went on, when there is a gap
	pruned  int64 // highest position that retention removed
	head    int64
}

// logReader reads one log with one filter.
type logReader struct {
	key  any // of the wake hub
	head func(context.Context) (int64, error)
	read func(ctx context.Context, after int64) (logPage, error)
}

// logStream writes one log to one client. It keeps a position and one page, never a backlog.
type logStream struct {
	*stream
	log   logReader
	known int64 // the client has been told of everything that retention removed up to here
}

// serveStream answers with the log from the position that the query names.
func (a *API) serveStream(w http.ResponseWriter, c *call, at position, follow bool, log logReader) error {
	return a.withStream(w, c, follow, func(ctx context.Context, out *stream) error {
		watch := a.Hub.Watch(log.key)
		defer watch.Stop()
		s := &logStream{stream: out, log: log}
		page, err := s.first(ctx, at)
		if err != nil {
			return err
		}
		s.answer(ctx, func() error { return s.run(ctx, watch, page) })
		return nil
	})
}

// first reads the page at the position, before anything is answered.
func (s *logStream) first(ctx context.Context, at position) (logPage, error) {
	s.pos = at.seq
	switch {
	case at.head:
		head, err := s.log.head(ctx)
		if err != nil {
			return logPage{}, err
		}
		s.pos = head
	case at.other:
		s.pos, s.reason = 0, gapEpoch
	}
	page, err := s.log.read(ctx, s.pos)
	if err != nil {
		return page, err
	}
	switch {
	case s.pos > page.head:
		s.reason = gapAhead
	case page.gap && s.pos > 0:
		s.reason = gapPruned
	}
	s.known = page.pruned
	if page.resumed > s.pos || s.reason == gapAhead {
		s.pos = page.resumed
	}
	return page, nil
}

// run writes pages until the stream ends: at the head that the first page saw, or when ctx does.
func (s *logStream) run(ctx context.Context, watch *wake.Watch, page logPage) (err error) {
	end := page.head
	for {
		if err := s.write(page); err != nil {
			return err
		}
		if !s.follow && s.pos >= end {
			return nil
		}
		if !page.more {
			if !s.follow { // the head fell back: nothing more comes
				return nil
			}
			if err := s.wait(ctx, watch.C()); err != nil {
				return err
			}
		}
		if err := s.prove(ctx); err != nil {
			return err
		}
		if page, err = s.log.read(ctx, s.pos); err != nil {
			return err
		}
		if page.gap && page.pruned > s.known {
			s.reason, s.known = gapPruned, page.pruned
		}
	}
}

// write sends a page and moves on behind it.
func (s *logStream) write(page logPage) error {
	if err := s.announceGap(max(s.pos, page.resumed)); err != nil {
		return err
	}
	for _, r := range page.records {
		if err := s.add(r); err != nil {
			return err
		}
	}
	s.pos = page.next
	return s.out.Flush()
}
