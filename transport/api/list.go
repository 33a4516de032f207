package api

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"math"

	"signalbox/appliance/agent"
	"signalbox/appliance/kit/optional"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

// listChunk is how many rows of a page are in memory at once: a row may have a megabyte.
const listChunk = 50

// partialStretches is how many stretches without a full page a request with partial=true waits for.
const partialStretches = 6

// longStretches replaces it where a step costs more than a request: a model's turn, or a ranking that shows no rows until it ends.
const longStretches = 100

// newerStretches is how many it waits for to count the rows above its pin, which may have been at the far end of a partial page.
const newerStretches = 2 * partialStretches

// lister reads a list and shows its rows.
type lister[R, T any] struct {
	read   func(agent.Page) ([]R, error)
	search func(agent.Page) (agent.Stretch[R], error) // in place of read, for a large list
	show   func(*R) T
	place  func(*R) agent.Cursor
	fixed  bool // rows never change places, and Page.Inclusive is honoured: the list can be pinned
}

// reach is how far the search of one request may go, and where it has stopped short of the list's end.
type reach struct {
	stretches int // left
	stopped   agent.Cursor
}

// whole is the reach of a client that takes a short page for the end.
func whole() *reach { return &reach{stretches: math.MaxInt} }

// fill reads until the page is full, the list ends or the reach is used up. Each stretch is a transaction and a turn in the lane
// of its own, so a long search holds no snapshot and keeps no other waiting.
func (l lister[R, T]) fill(page agent.Page, r *reach) (rows []R, err error) {
	if l.search == nil {
		return l.read(page)
	}
	for {
		s, err := l.search(page)
		if err != nil {
			return nil, err
		}
		if rows = append(rows, s.Rows...); s.Reached.IsZero() {
			return rows, nil
		}
		if r.stretches--; r.stretches == 0 {
			r.stopped = s.Reached
			return rows, nil
		}
		page.Limit, page.After, page.Inclusive = page.Limit-len(s.Rows), s.Reached, false
	}
}

// paged is the response of a list.
type paged[T any] = written[page[T]]

// page describes what lister.write sends.
type page[T any] struct {
	shape.Page[T]
	Pin       string `json:"pin,omitempty" doc:"Only if the request had a pin"`
	Newer     int    `json:"newer,omitempty"`
	MoreNewer bool   `json:"more_newer,omitempty"`
}

// pageOf applies the server's page sizes to a query.
func (a *API) pageOf(q shape.PageQuery) agent.Page {
	return agent.Page{Limit: min(cmp.Or(q.Limit, a.opts.DefaultPage), a.opts.MaxPage), Among: a.opts.Stretch, After: decodeCursor(q.Cursor)}
}

// serve responds with the page that the query asks for.
func (l lister[R, T]) serve(a *API, c *call, q shape.Paging) (paged[T], error) {
	return paged[T]{}, l.write(a, c, q.Paging())
}

// write reads and writes a large page in chunks.
func (l lister[R, T]) write(a *API, c *call, q shape.SearchQuery) error {
	w, page := c.w, a.pageOf(q.PageQuery)
	r, above := whole(), whole()
	if q.Partial {
		r.stretches, above.stretches = partialStretches, newerStretches
		if c.isTool() {
			r.stretches = longStretches
		}
	}
	first := page
	first.Limit = min(page.Limit, listChunk)
	pinned := q.Pin != "" && l.fixed && page.After.IsZero()
	if pinned {
		first.After, first.Inclusive = decodeCursor(q.Pin), true
	}
	rows, err := l.fill(first, r)
	if err != nil {
		return err
	}
	var fields string
	if pinned && len(rows) > 0 {
		if fields, err = l.pinFields(first.After, l.place(&rows[0]), above); err != nil {
			return err
		}
	} else if page.Limit <= listChunk || len(rows) < listChunk {
		p := shape.Page[T]{Items: each(rows, l.show)}
		p.NextCursor, p.SearchedBackTo = l.next(rows, len(rows) >= page.Limit, r)
		c.respond(p)
		return nil
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	if err := l.writeChunks(bufio.NewWriterSize(w, streamBuffer), fields, rows, page, r); err != nil {
		a.cutOff(c, err)
	}
	return nil
}

// pinFields are the fields that a pinned page has more than others, as JSON. A zero pin is put at the page's first row.
func (l lister[R, T]) pinFields(pin, first agent.Cursor, r *reach) (fields string, err error) {
	newer, more := 0, false
	if pin.IsZero() {
		pin = first
	} else {
		newer, more, err = l.countAbove(first, r)
	}
	return fmt.Sprintf(`"pin":%q,"newer":%d,"more_newer":%t,`, encodeCursor(pin), newer, more), err
}

// countAbove counts the rows that come before one. It stops at shape.MaxNewer and at the end of the reach; then there may be more.
// Its reads begin small: mostly there are none, and to ask a rare filter for more rows than it has uses up the reach.
func (l lister[R, T]) countAbove(first agent.Cursor, r *reach) (n int, more bool, err error) {
	for page := (agent.Page{Limit: 1}); n < shape.MaxNewer; page.Limit = min(2*n, listChunk, shape.MaxNewer-n) {
		rows, err := l.fill(page, r)
		if err != nil {
			return n, false, err
		}
		for i := range rows {
			// By its time too, for the row may have left the list since it was read.
			if page.After = l.place(&rows[i]); page.After.ID == first.ID || page.After.At.Before(first.At) {
				return n, false, nil
			}
			n++
		}
		if !r.stopped.IsZero() {
			return n, !r.stopped.At.Before(first.At), nil
		}
		if len(rows) == 0 {
			return n, false, nil
		}
	}
	return n, true, nil
}

// next is the way on after the last rows of a page. A full page has a cursor, even when no row follows.
func (l lister[R, T]) next(rows []R, full bool, r *reach) (cursor *string, searchedBackTo *shape.Time) {
	switch {
	case !r.stopped.IsZero():
		return optional.Of(encodeCursor(r.stopped)), maybe(&r.stopped.At)
	case full:
		return optional.Of(encodeCursor(l.place(&rows[len(rows)-1]))), nil
	}
	return nil, nil
}

// writeChunks writes the page that begins with these fields and rows.
func (l lister[R, T]) writeChunks(out *bufio.Writer, fields string, rows []R, page agent.Page, r *reach) (err error) {
	_, _ = out.WriteString(`{` + fields + `"items":`) // errors of a bufio.Writer stay until Flush
	sep, left := byte('['), page.Limit
	for {
		for i := range rows {
			item, err := transport.EncodeJSON(l.show(&rows[i]))
			if err != nil {
				return err
			}
			_ = out.WriteByte(sep)
			_, _ = out.Write(item)
			sep = ','
		}
		if left -= len(rows); left <= 0 || len(rows) < listChunk {
			break
		}
		page.Limit, page.After = min(left, listChunk), l.place(&rows[len(rows)-1])
		if rows, err = l.fill(page, r); err != nil {
			return err
		}
	}
	cursor, searchedBackTo := l.next(rows, left <= 0, r)
	text, _ := json.Marshal(cursor) // neither a text nor a time can fail
	_, _ = fmt.Fprintf(out, `],"next_cursor":%s`, text)
	if searchedBackTo != nil {
		text, _ = searchedBackTo.MarshalJSON()
		_, _ = fmt.Fprintf(out, `,"searched_back_to":%s`, text)
	}
	_, _ = out.WriteString("}\n")
	return out.Flush()
}

// pages reads the whole list for an export.
func (l lister[R, T]) pages() pages {
	var after agent.Cursor
	return func() ([]any, error) {
		rows, err := l.fill(agent.Page{Limit: listChunk, After: after}, whole())
		if err != nil || len(rows) == 0 {
			return nil, err
		}
		after = l.place(&rows[len(rows)-1])
		return each(rows, func(r *R) any { return l.show(r) }), nil
	}
}

// markTruncated announces that an array is incomplete. It is a header because an array has no place for a field.
func (c *call) markTruncated() { c.w.Header().Set(shape.TruncatedHeader, "true") }

// cutTo returns the first rows of an array, and announces a cut. Callers read one row more than the limit.
func cutTo[R any](c *call, rows []R, limit int) []R {
	if len(rows) <= limit {
		return rows
	}
	c.markTruncated()
	return rows[:limit]
}

// each shows every row; the result is never nil.
func each[R, T any](rows []R, show func(*R) T) []T {
	out := make([]T, len(rows))
	for i := range rows {
		out[i] = show(&rows[i])
	}
	return out
}
