package console

import (
	"maps"
	"net/http"
	"strconv"

	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// eachPage reads a paged route until found returns true or the list ends. filter is one of the API's query structs.
func eachPage[T any](v *visit, path string, filter any, found func([]T) bool) error {
	for q, cursor := bind.Values(filter), ""; ; {
		maps.Copy(q, bind.Values(shape.PageQuery{Cursor: cursor, Limit: 500}))
		var p shape.Page[T]
		if err := v.get(withQuery(path, q), &p); err != nil || found(p.Items) || p.NextCursor == nil {
			return err
		}
		cursor = *p.NextCursor
	}
}

// allIfAllowed reads every row of a paged route, or none if the visitor may not.
func allIfAllowed[T any](v *visit, path string, filter any) (rows []T, err error) {
	if !v.may(http.MethodGet, path) {
		return nil, nil
	}
	err = eachPage(v, path, filter, func(page []T) bool {
		rows = append(rows, page...)
		return false
	})
	return rows, err
}

// cutLabel says in a picker's label that it offers only the first choices.
func cutLabel(label string, offered int, more bool) string {
	if more {
		return label + " (first " + number(offered) + ")"
	}
	return label
}

// pageOfAll is listOf for rows that the API gives all at once. Its cursor is the number of rows before the page.
func pageOfAll[T any](v *visit, rows []T) (l list[T]) {
	if before, _ := strconv.Atoi(v.value("cursor")); before > 0 && before < len(rows) {
		l.Items, l.First = rows[before:], v.hereWith()
	} else {
		l.Items = rows
	}
	if after := len(l.Items) - pageRows; after > 0 {
		l.Items, l.Next = l.Items[:pageRows], v.hereWith("cursor", strconv.Itoa(len(rows)-after))
	}
	return l
}
