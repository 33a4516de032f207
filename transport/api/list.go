package api

import (
	"bufio"
	"fmt"
	"net/http"

	"signalbox/appliance/agent"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

// listChunk is how many rows of a page are in memory at once: a row may have a megabyte.
const listChunk = 50

// lister reads a list and shows its rows.
type lister[R, T any] struct {
	read  func(agent.Page) ([]R, error)
	show  func(*R) T
	place func(*R) agent.Cursor
	fixed bool // rows never change places, and read honours Page.Inclusive: the list can be pinned
}

// serveList answers with a page. A large one is read and written in chunks.
func serveList[R, T any](a *API, w http.ResponseWriter, c *call, page agent.Page, l lister[R, T]) error {
	first := agent.Page{Limit: min(page.Limit, listChunk), After: page.After}
	pin := c.URL.Query().Get("pin")
	pinned := pin != "" && l.fixed && page.After.IsZero()
	if pinned {
		first.After, first.Inclusive = decodeCursor(pin), true
	}
	rows, err := l.read(first)
	if err != nil {
		return err
	}
	var fields string
	if pinned && len(rows) > 0 {
		if fields, err = l.pinFields(first.After, l.place(&rows[0])); err != nil {
			return err
		}
	} else if page.Limit <= listChunk || len(rows) < listChunk {
		return reply(w, c, http.StatusOK, shape.Page[T]{Items: each(rows, l.show), NextCursor: l.next(rows, page.Limit)})
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
	if err := l.writeChunks(bufio.NewWriterSize(w, streamBuffer), fields, rows, page.Limit); err != nil {
		a.cutOff(c, err)
	}
	return nil
}

// pinFields are the fields that a pinned page has more than others, as JSON. A zero pin is put at the page's first row.
func (l lister[R, T]) pinFields(pin, first agent.Cursor) (fields string, err error) {
	newer := 0
	if pin.IsZero() {
		pin = first
	} else {
		newer, err = l.countAbove(first)
	}
	return fmt.Sprintf(`"pin":%q,"newer":%d,`, encodeCursor(pin), newer), err
}

// countAbove counts the rows that come before one, up to shape.MaxNewer. Its reads begin small: mostly there are none, and to
// ask a rare filter for more rows than it has reads the whole history.
func (l lister[R, T]) countAbove(first agent.Cursor) (n int, err error) {
	for page := (agent.Page{Limit: 1}); n < shape.MaxNewer; page.Limit = min(2*n, listChunk, shape.MaxNewer-n) {
		rows, err := l.read(page)
		if err != nil || len(rows) == 0 {
			return n, err
		}
		for i := range rows {
			// By its time too, for the row may have left the list since it was read.
			if page.After = l.place(&rows[i]); page.After.ID == first.ID || page.After.At.Before(first.At) {
				return n, nil
			}
			n++
		}
	}
	return n, nil
}

// next is the cursor after the rows: a full page has one, even when no row follows.
func (l lister[R, T]) next(rows []R, limit int) *string {
	if len(rows) == 0 || len(rows) < limit {
		return nil
	}
	next := encodeCursor(l.place(&rows[len(rows)-1]))
	return &next
}

// writeChunks writes the page that begins with these fields and rows.
func (l lister[R, T]) writeChunks(out *bufio.Writer, fields string, rows []R, limit int) error {
	_, _ = out.WriteString(`{` + fields + `"items":`) // errors of a bufio.Writer stay until Flush
	sep := byte('[')
	for left := limit; len(rows) > 0; {
		for i := range rows {
			item, err := transport.EncodeJSON(l.show(&rows[i]))
			if err != nil {
				return err
			}
			_ = out.WriteByte(sep)
			_, _ = out.Write(item)
			sep = ','
		}
		last := l.place(&rows[len(rows)-1])
		if left -= len(rows); left <= 0 {
			_, _ = out.WriteString(`],"next_cursor":"` + encodeCursor(last) + `"}` + "\n")
			return out.Flush()
		}
		if len(rows) < listChunk {
			break
		}
		var err error
		if rows, err = l.read(agent.Page{Limit: min(left, listChunk), After: last}); err != nil {
			return err
		}
	}
	_, _ = out.WriteString(`],"next_cursor":null}` + "\n")
	return out.Flush()
}

// pages reads the whole list for an export.
func (l lister[R, T]) pages() pages {
	var after agent.Cursor
	return func() ([]any, error) {
		rows, err := l.read(agent.Page{Limit: listChunk, After: after})
		if err != nil || len(rows) == 0 {
			return nil, err
		}
		after = l.place(&rows[len(rows)-1])
		return each(rows, func(r *R) any { return l.show(r) }), nil
	}
}

// each shows every row; the result is never nil.
func each[R, T any](rows []R, show func(*R) T) []T {
	out := make([]T, len(rows))
	for i := range rows {
		out[i] = show(&rows[i])
	}
	return out
}
