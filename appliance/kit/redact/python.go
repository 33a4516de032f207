package redact

import "strings"

// This file masks what Celery's own events carry. No agent has seen that before us, so it also masks email addresses, as agents do.

// Repr masks a value as Python prints it, which may be cut off anywhere. A dict's member is masked whole if its key is a secret's.
func (r *Redactor) Repr(text string) string {
	var out strings.Builder
	copied := 0
	for at := 0; at < len(text); at++ {
		key, isKey := keyBefore(text, at)
		if !isKey {
			continue
		}
		verdict := r.verdict([]byte(key))
		if !verdict.secret && !verdict.fact {
			continue
		}
		from := at + len("': ")
		to := reprValueEnd(text, from)
		holdsText := isAny(text, from, "[({") && strings.ContainsAny(text[from:to], quotes)
		if verdict.secret || holdsText {
			out.WriteString(text[copied:from] + "'" + Mask + "'")
			copied, at = to, to-1
		}
	}
	return Addresses(r.Text(out.String() + text[copied:]))
}

// keyBefore returns the dict key whose closing quote is at the position. It looks back from there, because Celery does not escape
// backslashes, so that counting quotes from the start would go astray.
func keyBefore(text string, at int) (key string, ok bool) {
	if !isAny(text, at, quotes) || !strings.HasPrefix(text[at+1:], ": ") {
		return "", false
	}
	before := text[max(0, at-maxLookahead):at]
	open := strings.LastIndexByte(before, text[at])
	return before[open+1:], open >= 0
}

// reprValueEnd finds the comma or bracket that ends a value.
func reprValueEnd(text string, at int) int {
	for depth := 0; at < len(text); at++ {
		switch c := text[at]; {
		case c == '\'' || c == '"':
			at = closingQuote(text, at)
		case c == '[' || c == '(' || c == '{':
			depth++
		case depth == 0 && isAny(text, at, ",])}"):
			return at
		case c == ']' || c == ')' || c == '}':
			depth--
		}
	}
	return len(text)
}

// closingQuote finds the end of the string that opens at the position. Celery escapes quotes but not backslashes, so a quote after
// a backslash is the end only if the string cannot end later.
func closingQuote(text string, open int) int {
	escaped := -1
	for at := open + 1; at < len(text); at++ {
		switch {
		case text[at] != text[open]:
		case text[at-1] == '\\':
			escaped = at
		case escaped >= 0 && at+1 < len(text) && !isAny(text, at+1, ",:])}"): // it opens the next string
			return escaped
		default:
			return at
		}
	}
	if escaped >= 0 && escaped+1 < len(text) && skip(text, escaped+1, ",])}") == len(text) {
		return escaped
	}
	return len(text)
}
