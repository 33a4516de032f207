package task

import (
	"regexp"
	"strings"

	"signalbox/store"
)

// sqlRandomID holds for a UUID, with or without its dashes.
const sqlRandomID = `length(replace(t.task_id, '-', '')) = 32 AND t.task_id NOT GLOB '*[^0-9a-fA-F-]*'`

var (
	shortNumber = regexp.MustCompile(`^\d{1,7}$`) // a short id has eight characters, which may all be digits
	globEscaper = strings.NewReplacer("[", "[[]", "*", "[*]", "?", "[?]")
)

// matchNameOrID applies Filter.Search. An order number must not find another order's task, so a random id matches only from its
// beginning, and a number in any other id only as a whole.
func matchNameOrID(q *store.Where, search string) {
	like := likeEscaper.Replace(search)
	beginning := like + "%"
	if shortNumber.MatchString(search) {
		beginning = ""
	}
	wholeNumbers := "*" + notDigitBeside(search[0]) + globEscaper.Replace(search) + notDigitBeside(search[len(search)-1]) + "*"
	match := `t.name LIKE ? ESCAPE '\' OR t.task_id LIKE ? ESCAPE '\'
AND iif(` + sqlRandomID + `, t.task_id LIKE ? ESCAPE '\', lower(' ' || t.task_id || ' ') GLOB lower(?))`
	args := []any{"%" + like + "%", "%" + like + "%", beginning, wholeNumbers}
	if strings.Contains(search, ":") { // joining the two costs a fifth of a search
		match, args = match+` OR t.engine || ':' || t.task_id = ?`, append(args, search)
	}
	q.And("("+match+")", args...)
}

// notDigitBeside is the GLOB pattern that ends a number at a character of the search.
func notDigitBeside(edge byte) string {
	if edge < '0' || edge > '9' {
		return ""
	}
	return "[^0-9]"
}
