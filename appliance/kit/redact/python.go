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
	depth := 0
	var quote byte
	for ; at < len(text); at++ {
		switch c := text[at]; {
		case quote != 0 && c == '\\':
			at++
		case quote != 0:
			if c == quote {
				quote = 0
			}
		case c == '\'' || c == '"':
			quote = c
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

// Addresses masks the email addresses in a text.
func Addresses(text string) string {
	const (
		letters = lowercase + uppercase
		local   = letters + digits + "._%+-"
		domain  = letters + digits + ".-"
	)
	var out strings.Builder
	copied := 0
	for at := strings.IndexByte(text, '@'); at >= 0 && at < len(text); at++ {
		if text[at] != '@' {
			continue
		}
		from := copied + len(strings.TrimRight(text[copied:at], local))
		host := strings.TrimRight(text[at+1:skip(text, at+1, domain)], ".-")
		dot := strings.LastIndexByte(host, '.')
		isHost := dot > 0 && len(host)-dot > 2 && strings.Trim(host[dot+1:], letters) == ""
		if from < at && isHost {
			out.WriteString(text[copied:from] + Mask)
			copied = at + 1 + len(host)
			at = copied - 1
		}
	}
	if copied == 0 {
		return text
	}
	return out.String() + text[copied:]
}
