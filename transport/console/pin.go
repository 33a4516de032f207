package console

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"signalbox/transport/api/shape"
)

// A pin keeps a list still while it is read. It is "PLACE.MARKS": the API's pin, where the list has one, and a mark for each row
// shown, in their order. The marks hold what the API cannot: failures change places as they happen again, and an old task that
// fails now would appear in the middle of the failed ones.
//
// The pin is in the page, in the partial "newer", so it outlasts a stream. A list without that partial is not pinned.

const (
	markLen      = 4
	maxReadsDown = 10 // a row that has left its list is looked for this long, once
)

// takePin takes the pin out of a request's query, so that no link of the page inherits it.
func takePin(r *http.Request) (*http.Request, string) {
	q := r.URL.Query()
	pin := q.Get("pin")
	if q.Has("pin") {
		q.Del("pin")
		r = r.Clone(r.Context())
		r.URL.RawQuery = q.Encode()
	}
	return r, pin
}

func pinIn(html []byte) string {
	_, rest, _ := bytes.Cut(html, []byte(`<div id="newer" data-pin="`))
	pin, _, _ := bytes.Cut(rest, []byte(`"`))
	return string(pin)
}

// markOf is a short hash of a row's ID, or "" for a row without one.
func markOf(row any) string {
	id := indirect(row)
	if id.Kind() != reflect.Struct {
		return ""
	}
	if id = id.FieldByName("ID"); !id.IsValid() {
		return ""
	}
	sum := sha256.Sum256([]byte(plain(id.Interface())))
	return base64.RawURLEncoding.EncodeToString(sum[:3])
}

// readDownTo lengthens the first page of a list that the API cannot pin, until it has the marked rows that newer ones pushed off
// it. No read is longer than the room left beside the marked rows, so the page's cursor follows the last row that is shown.
func readDownTo[T any](marks string, p shape.Page[T], read func(cursor string, limit int) (shape.Page[T], error)) (shape.Page[T], error) {
	missing, room := map[string]bool{}, pageRows
	for mark := range slices.Chunk([]byte(marks), markLen) {
		missing[string(mark)] = true
	}
	var rows []T
	for last, reads := p, 0; ; reads++ {
		rows = append(rows, last.Items...)
		for i := range last.Items {
			if mark := markOf(&last.Items[i]); missing[mark] {
				delete(missing, mark)
				p, room = shape.Page[T]{Items: rows, NextCursor: last.NextCursor}, room-1
			}
		}
		if len(missing) == 0 || room <= 0 || last.NextCursor == nil || reads == maxReadsDown {
			return p, nil
		}
		var err error
		if last, err = read(*last.NextCursor, room); err != nil {
			return p, err
		}
	}
}

// arrange returns the rows to show, and their marks: those that were shown, in the order they had, and then the new ones below
// them all. Other new rows are held back. When none of the old rows is left, all are shown.
func arrange[T any](rows []T, before string) (shown []T, after string) {
	marks, byMark := make([]string, len(rows)), map[string][]int{}
	for i := range rows {
		marks[i] = markOf(&rows[i])
		byMark[marks[i]] = append(byMark[marks[i]], i)
	}
	below := 0
	var kept strings.Builder
	for ; len(before) >= markLen; before = before[markLen:] {
		mark := before[:markLen]
		if at := byMark[mark]; len(at) > 0 {
			shown, below, byMark[mark] = append(shown, rows[at[0]]), max(below, at[0]+1), at[1:]
			kept.WriteString(mark)
		}
	}
	return append(shown, rows[below:]...), kept.String() + strings.Join(marks[below:], "")
}
