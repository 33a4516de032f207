package records

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/agent"
	"signalbox/appliance/agent/task"
	"signalbox/appliance/agent/task/eventblock"
	"signalbox/appliance/agent/task/packed"
	"signalbox/appliance/kit/clock"
	"signalbox/store"
)

// blockSearch adds a project's packed events to what a list or a stream has found among the rows.
type blockSearch struct {
	tx        store.Reader
	projectNo int64
	taskNo    int64 // 0: any
	filter    EventFilter

	project     uuid.UUID
	projectText string
	agents      map[int64]uuid.UUID
	blockOf     map[int64]int64 // by the position of each match
}

// read returns the heads of a block, and looks up the ids of their project and agents.
func (s *blockSearch) read(no int64) (events []eventblock.Event, err error) {
	if s.agents == nil {
		if s.project, err = projectID(s.tx, s.projectNo); err != nil {
			return nil, err
		}
		s.projectText, s.agents, s.blockOf = s.project.String(), map[int64]uuid.UUID{}, map[int64]int64{}
	}
	events, err = packed.ReadHeads(s.tx, no)
	for i := range events {
		if by := events[i].AgentNo; s.agents[by] == uuid.Nil {
			if s.agents[by], err = agentID(s.tx, by); err != nil {
				return nil, err
			}
		}
	}
	return events, err
}

// matches is matchEvents for a packed event.
func (s *blockSearch) matches(e *eventblock.Event) bool {
	f := &s.filter
	return (s.taskNo == 0 || s.taskNo == e.TaskNo) && (f.Engine == "" || f.Engine == e.Engine) && (f.TaskID == "" || f.TaskID == e.TaskID) &&
		(f.Kind == "" || f.Kind == e.Kind) && (f.AgentID == uuid.Nil || f.AgentID == s.agents[e.AgentNo])
}

func (s *blockSearch) isSince(e *eventblock.Event) bool {
	return e.Second*1e6 >= s.filter.Since.UnixMicro()
}

func (s *blockSearch) placeOf(e *eventblock.Event) place {
	return place{e.Second * 1e6, task.EventID(s.projectText, e.TaskID, e.Kind, e.Second)}
}

// event lacks the payload until fill.
func (s *blockSearch) event(blockNo int64, e *eventblock.Event, id uuid.UUID) task.Event {
	s.blockOf[e.No] = blockNo
	return task.Event{No: e.No, ID: id, ProjectID: s.project, AgentID: s.agents[e.AgentNo], Engine: e.Engine, TaskID: e.TaskID, Kind: e.Kind,
		OccurredAt: time.Unix(e.Second, 0).UTC()}
}

// fill gives the packed ones among the events their payloads.
func (s *blockSearch) fill(events []task.Event) error {
	wanted := map[int64][]*task.Event{}
	for i := range events {
		if no := s.blockOf[events[i].No]; no != 0 {
			wanted[no] = append(wanted[no], &events[i])
		}
	}
	for no, events := range wanted {
		b, err := packed.Read(s.tx, no)
		if err != nil {
			return err
		}
		for _, e := range events {
			e.Payload = b.PayloadAt(e.No)
		}
	}
	return nil
}

// stream completes the rows of eventsBetween.
func (s *blockSearch) stream(rows []task.Event, after, upTo int64, limit int) ([]task.Event, error) {
	err := packed.EachBlock(s.tx, func(no, first int64) error {
		if first > upTo || len(s.blockOf) >= limit {
			return store.ErrStop
		}
		events, err := s.read(no)
		for i := range events {
			if e := &events[i]; len(s.blockOf) < limit && e.No > after && e.No <= upTo && s.isSince(e) && s.matches(e) {
				rows = append(rows, s.event(no, e, s.placeOf(e).id))
			}
		}
		return err
	}, sqlBlocksAfter, s.projectNo, after)
	if err != nil || len(s.blockOf) == 0 {
		return rows, err
	}
	rows = firstOf(rows, limit, func(a, b task.Event) int { return cmp.Compare(a.No, b.No) })
	return rows, s.fill(rows)
}

// place is a Cursor that is cheap to sort.
type place struct {
	at int64
	id uuid.UUID
}

func placeAt(c agent.Cursor) place { return place{c.At.UnixMicro(), c.ID} }

func newestFirst(a, b place) int {
	if a.at != b.at {
		return cmp.Compare(b.at, a.at)
	}
	return bytes.Compare(b.id[:], a.id[:])
}

func newestEventFirst(a, b task.Event) int {
	return newestFirst(placeAt(EventCursor(&a)), placeAt(EventCursor(&b)))
}

func firstOf[T any](list []T, n int, order func(a, b T) int) []T {
	slices.SortFunc(list, order)
	return list[:min(n, len(list))]
}

// list completes the rows of listEvents, which reach down to edge. Packed events count towards the stretch as rows do, so
// it may end sooner. With few there is no stretch, and only the task's blocks are read.
func (s *blockSearch) list(rows []task.Event, edge agent.Cursor, few bool, page agent.Page) (agent.Stretch[task.Event], error) {
	top, among := place{at: math.MaxInt64}, page.EdgeOffset()+1
	if !page.After.IsZero() {
		top = placeAt(page.After)
	}
	query, of := sqlBlocksByTime, s.projectNo
	if few {
		query, of = sqlBlocksOfTask, s.taskNo
	}
	var seen []place
	err := packed.EachBlock(s.tx, func(no, second int64) error {
		full := len(rows) > 0 && len(rows) == page.Limit
		if full && rows[len(rows)-1].OccurredAt.Unix() > second || len(seen) == among && seen[among-1].at > second*1e6 {
			return store.ErrStop
		}
		events, err := s.read(no)
		for i := range events {
			e := &events[i]
			if few && e.TaskNo != s.taskNo || e.Second*1e6 > top.at || !s.isSince(e) {
				continue
			}
			p := s.placeOf(e)
			if newestFirst(p, top) < 0 || p == top && !page.Inclusive {
				continue
			}
			if !few {
				seen = append(seen, p)
			}
			if s.matches(e) {
				rows = append(rows, s.event(no, e, p.id))
			}
		}
		if len(seen) >= among {
			seen = firstOf(seen, among, newestFirst)
		}
		rows = firstOf(rows, page.Limit, newestEventFirst)
		return err
	}, query, of, clock.Later(edge.At, s.filter.Since).Unix(), top.at/1e6)
	if err != nil || len(seen) == 0 {
		return agent.StretchTo(edge, rows, page), cmp.Or(err, s.fill(rows))
	}
	var floor agent.Cursor
	if len(seen) == among {
		floor = seen[among-1].cursor()
	}
	others, err := placesOfRows(s.tx, s.projectNo, s.filter, page, floor)
	if err != nil {
		return agent.Stretch[task.Event]{}, err
	}
	if seen = firstOf(append(seen, others...), among, newestFirst); len(seen) == among {
		edge = seen[among-1].cursor()
		rows = slices.DeleteFunc(rows, func(e task.Event) bool { return newestFirst(placeAt(EventCursor(&e)), seen[among-1]) > 0 })
	}
	return agent.StretchTo(edge, rows, page), s.fill(rows)
}

func (p place) cursor() agent.Cursor { return agent.Cursor{At: time.UnixMicro(p.at).UTC(), ID: p.id} }
