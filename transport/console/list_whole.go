package console

import "strconv"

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
