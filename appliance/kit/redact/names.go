package redact

import (
	"cmp"
	"strings"
)

// This file finds secrets by the name that stands before them.

// passwordFlags are the flags by which common programs take a password. Elsewhere they mean a port or a path.
var passwordFlags = map[string]string{"mysql": "-p", "mysqldump": "-p", "mariadb": "-p", "mongodump": "-p", "sshpass": "-p",
	"login": "-p", "redis-cli": "-a", "curl": "-u"}

// byName returns the value that follows a word, if the word names a secret.
func (s *scanner) byName(word span) span {
	name := s.of(word)
	s.passwordFlag = cmp.Or(passwordFlags[name], s.passwordFlag)
	if s.passwordFlag != "" && strings.HasPrefix(name, s.passwordFlag) {
		s.passwordFlag = ""
		return s.flagValue(word.from + len("-p"))
	}
	end, isQuoted := afterQuote(s.line, word.to)
	if isAny(s.line, end, "])") { // env['TOKEN'] = …, and PostgreSQL's Key (token)=(…)
		end++
	}
	at := skip(s.line, end, blanks)
	switch {
	case isAny(s.line, at, "="):
		return s.assigned(word, at)
	case isAny(s.line, at, ":") && isQuoted:
		return s.member(word, at)
	case isAny(s.line, at, ":"):
		return s.labelled(word, at)
	case s.isSecretFlag(name):
		return s.flagValue(word.to)
	case isAny(s.line, at, ",") && isQuoted:
		return s.pair(word, at)
	case isAny(s.line, word.to, ">") && isAny(s.line, word.from-1, "<:") && s.named(word).label:
		if !isAny(s.line, word.to+1, blanks+quotes+"/@") { // an XML element, and not a placeholder such as /reset/<token>/
			return span{word.to + 1, skipUntil(s.line, word.to, "<")}
		}
	case at > word.to && !isQuoted && (strings.EqualFold(name, "password") || strings.HasSuffix(s.line[:word.to], "IDENTIFIED BY")):
		content, _ := s.literal(at)
		return content
	}
	return span{}
}

// named judges a word as a key. "key" says nothing without the word before it, as in "API key".
func (s *scanner) named(word span) *keyVerdict {
	if strings.EqualFold(s.of(word), "key") && isAny(s.line, word.from-1, " .") {
		word.from--
		for word.from > 0 && wordBytes[s.line[word.from-1]] {
			word.from--
		}
	}
	return s.verdict([]byte(s.of(word)))
}

// literal is quoted, except for the quote that ends a string of source code, as in "token=" + token.
func (s *scanner) literal(at int) (content span, ok bool) {
	if s.openQuote != 0 && at < len(s.line) && s.line[at] == s.openQuote {
		return span{}, true
	}
	return quoted(s.line, at)
}

func (s *scanner) inExpression() bool { return s.isSource && s.openQuote == 0 }

// assigned reads name=value: a query parameter, a DSN, a flag, a variable or a keyword argument.
func (s *scanner) assigned(word span, sign int) span {
	verdict := s.named(word)
	inQuery := isAny(s.line, word.from-1, "?&") || strings.HasSuffix(s.line[:word.from], htmlAmpersand)
	switch {
	case verdict.secret, verdict.label, inQuery && isSecretParameter(s.of(word)):
		return s.assignedValue(word, sign)
	case verdict.card:
		return s.onlyCard(s.assignedValue(word, sign))
	}
	return span{}
}

func (s *scanner) assignedValue(word span, sign int) span {
	at := sign + 1
	if isAny(s.line, sign-1, blanks+quotes) {
		at = skip(s.line, skip(s.line, at, "=>"), blanks)
	}
	if isAny(s.line, word.to, quotes) {
		content, _ := quoted(s.line, at)
		return content
	}
	if content, ok := s.literal(at); ok || s.inExpression() {
		return content
	}
	if isAny(s.line, word.from-1, quotes) && isAny(s.line, word.from-2, "[ ") && s.line[word.from] == '-' {
		argument, _ := quoted(s.line, word.from-1) // in a list it may have spaces
		return span{at, argument.to}
	}
	return unquoted(s.line, s.afterScheme(at))
}

func isSecretParameter(name string) bool {
	name = strings.ToLower(name)
	return name == "key" || name == "sig" || name == "rlkey" || name == "tempauth" || strings.HasSuffix(name, "signature")
}

// afterScheme steps over the name of an HTTP authentication scheme.
func (s *scanner) afterScheme(at int) int {
	for _, scheme := range [...]string{"Bearer ", "Basic ", "Token "} {
		if strings.HasPrefix(s.line[at:], scheme) {
			return at + len(scheme)
		}
	}
	return at
}

// member reads 'name': value in a printed dict or in JSON.
func (s *scanner) member(word span, colon int) span {
	const nameBytes = digits + lowercase + uppercase + "_-. "
	before := strings.TrimRight(s.line[:word.from], nameBytes)
	if isAny(before, len(before)-1, quotes) && word.to-len(before) <= maxCachedKey {
		word.from = len(before)
	}
	switch verdict := s.named(word); {
	case verdict.secret, verdict.label:
		return s.memberValue(before, colon)
	case verdict.card:
		return s.onlyCard(s.memberValue(before, colon))
	}
	return span{}
}

// memberValue gets the text before the member's name.
func (s *scanner) memberValue(before string, colon int) span {
	at := skip(s.line, colon+1, blanks)
	if content, ok := quoted(s.line, at); ok || s.isSource {
		return content
	}
	before = strings.TrimRight(before, quotes+blanks+`\b`)
	if before != "" && !isAny(before, len(before)-1, "{,") { // Failed to resolve 'auth': no such host
		return span{}
	}
	return unquoted(s.line, at)
}

// pair reads ('name', 'value'), as lists of headers and ordered dicts are printed. In source code that is a call with a default.
// It also reads such a pair after JSON has made it a list, and {'name': 'DB_PASSWORD', 'value': …}.
func (s *scanner) pair(word span, comma int) span {
	if !s.named(word).label {
		return span{}
	}
	at := skip(s.line, comma+1, blanks)
	if from, ok := afterValueKey(s.line, at); ok {
		content, _ := quoted(s.line, from)
		return content
	}
	before := strings.TrimRight(s.line[:word.from], quotes+`\b`)
	switch {
	case strings.HasSuffix(before, "("):
		content, _ := quoted(s.line, at)
		return content
	case strings.HasSuffix(before, "[["), strings.HasSuffix(before, "], ["), strings.HasSuffix(before, "],["):
		content, ok := quoted(s.line, at)
		if end, _ := afterQuote(s.line, content.to); ok && !isAny(s.line, end, ",") { // a longer list is one of names
			return content
		}
	}
	return span{}
}

// afterValueKey steps over 'value': or value= at the position.
func afterValueKey(line string, at int) (next int, ok bool) {
	from, _ := afterQuote(line, at)
	to := wordEnd(line, from)
	sign, _ := afterQuote(line, to)
	return skip(line, sign+1, blanks), isValueKey(line[from:to]) && isAny(line, sign, ":=")
}

func isValueKey(key string) bool {
	return strings.EqualFold(key, "value") || key == "ParameterValue"
}

// labelled reads name: value. Sentences have that form too ("invalid token: signature has expired"), so it asks for more evidence.
func (s *scanner) labelled(word span, colon int) span {
	name := s.of(word)
	if !s.named(word).label || s.inExpression() || isAny(s.line, word.from-1, "/") {
		return span{}
	}
	if strings.EqualFold(name, "dsn") { // the password inside it is found by its own name or form
		return span{}
	}
	at := skip(s.line, colon+1, blanks)
	isPassword := strings.HasSuffix(strings.ToLower(name), "password")
	if !isPassword && (at == colon+1 || isAny(s.line, word.from-1, ".")) { // auth:8000, tasks.refresh_token: …
		return span{}
	}
	if content, ok := s.literal(at); ok {
		const longestOperator = 3
		if strings.EqualFold(name, "token") && len(s.of(content)) <= longestOperator { // a parser's: Unexpected token: '<'
			return span{}
		}
		return content
	}
	switch name {
	case "Authorization", "Proxy-Authorization", "Cookie", "Set-Cookie", "cookie", "set-cookie":
		if name[0] <= 'Z' || isAny(s.line, wordEnd(s.line, at), "=") {
			return span{at, s.headerEnd(at)}
		}
	}
	at = s.afterScheme(at)
	if isAny(s.line, at, "[<") || isAny(s.line, wordEnd(s.line, at), "(") { // [Errno 111], ConnectionError(…)
		return span{}
	}
	sign := wordEnd(s.line, at)
	if isAny(s.line, sign, "=") && isAny(s.line, sign+1, quotes) { // AuthToken: password='…' has a name of its own
		return span{}
	}
	value := unquoted(s.ahead(at), at)
	text := s.of(value)
	const shortestToken = 8
	switch {
	case isCodeName(name) && skip(text, 0, digits) == len(strings.TrimRight(text, ".")): // short, unlike other tokens
	case isRemark(text), strings.HasSuffix(text, ":"),
		!isPassword && len(text) < shortestToken && (isWord(text) || !strings.ContainsAny(text, lowercase)),
		isWord(text) && isAny(s.line, value.to, blanks) && !isAny(s.line, wordEnd(s.line, value.to+1), ":"):
		return span{}
	}
	return unquoted(s.line, at)
}

func isCodeName(name string) bool {
	name = strings.ToLower(name)
	return strings.HasSuffix(name, "pin") || strings.HasSuffix(name, "otp") || strings.HasSuffix(name, "code")
}

// headerEnd is the end of the line, or of the string in which a header is printed.
func (s *scanner) headerEnd(at int) int {
	if s.openQuote == '"' {
		return skipUntil(s.line, at, `"`)
	}
	return skipUntil(s.line, at, `'\`)
}

func (r *Redactor) isSecretFlag(name string) bool {
	return strings.HasPrefix(name, "--") && !strings.HasPrefix(name, "--no-") && r.verdict([]byte(name)).label
}

// flagValue reads what follows a flag that ends at end, in a shell command or in a printed list of arguments.
func (s *scanner) flagValue(end int) span {
	next, isQuoted := afterQuote(s.line, end)
	if isQuoted && isAny(s.line, next, ",]). ") {
		content, _ := quoted(s.line, skip(s.line, next, ", "))
		if isAny(s.line, content.from, "-") {
			return span{}
		}
		return content
	}
	at := skip(s.line, end, blanks)
	if content, ok := s.literal(at); ok || s.inExpression() || isAny(s.line, at, "-") {
		return content
	}
	value := unquoted(s.line, at)
	if isRemark(s.of(value)) {
		return span{}
	}
	return value
}
