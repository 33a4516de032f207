package redact

import (
	"slices"
	"strings"
)

// This file finds the secrets that have a recognisable form.

const (
	minTokenBytes = 20
	// maxLookahead bounds the searches that may find nothing, so that a line is read in linear time.
	maxLookahead = 200
	urlEnd       = blanks + `"<>`
	base64Bytes  = digits + lowercase + uppercase + "+/="
)

// tokenPrefixes begin the API keys of well-known services.
var tokenPrefixes = []string{"sk-", "sk_live_", "sk_test_", "rk_live_", "whsec_", "ghp_", "gho_", "ghs_", "ghu_", "github_pat_",
	"glpat-", "xoxb-", "xoxp-", "xoxa-", "AKIA", "AIza", "hf_", "z4k_"}

// notUsers stand before a colon and an address, without being a login.
var notUsers = []string{"mailto", "sip", "email", "to", "from", "cc", "worker", "celery"}

// byShape returns the secret that begins at a word or directly after it.
func (s *scanner) byShape(word span) span {
	if to := accountNumberEnd(s.line, word.from); to != 0 {
		return span{word.from, to}
	}
	name, rest := s.of(word), s.line[word.to:]
	switch {
	case strings.HasPrefix(rest, "://"):
		return s.urlPassword(word.to + len("://"))
	case strings.HasPrefix(name, "eyJ") && strings.HasPrefix(rest, ".eyJ"): // a JWT
		return span{word.from, skip(s.line, word.to, base64Bytes+"_-.")}
	case isToken(name):
		return word
	case name == "Bearer" || name == "Basic":
		return s.credentials(word.to)
	case name == "-----BEGIN":
		return s.privateKey(word.to)
	case isTelegramBot(name, rest):
		return span{word.to + 1, wordEnd(s.line, word.to+1)}
	case isAny(s.line, word.from-1, "/"):
		return s.webhookToken(word)
	case strings.HasPrefix(rest, ":"):
		return s.loginPassword(word)
	}
	return span{}
}

func isToken(word string) bool {
	if len(word) < minTokenBytes {
		return false
	}
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(word, prefix) }
	isClientSecret := (hasPrefix("pi_") || hasPrefix("seti_")) && strings.Contains(word, "_secret_") // Stripe's
	return (isClientSecret || slices.ContainsFunc(tokenPrefixes, hasPrefix)) && looksRandom(word)
}

// looksRandom tells a key from a name such as sk-learn-contrib-lightning.
func looksRandom(word string) bool {
	const longestWord = 15
	for part := range strings.FieldsFuncSeq(word, isWordSeparator) {
		if len(part) > longestWord && strings.ContainsAny(part, digits) {
			return true
		}
	}
	return strings.ContainsAny(word, uppercase)
}

// isTelegramBot reports the number with which a bot's token begins.
func isTelegramBot(word, rest string) bool {
	const tokenBytes = len(":") + 34
	return strings.HasPrefix(rest, ":AA") && skip(word, 0, digits) == len(word) && wordEnd(rest, 1) >= tokenBytes
}

// ahead is the line up to the lookahead's limit.
func (s *scanner) ahead(from int) string { return s.line[:min(len(s.line), from+maxLookahead)] }

// urlPassword reads the authority of a URL. Passwords are often not escaped, which may be just what the exception is about.
func (s *scanner) urlPassword(from int) span {
	authority := s.line[from:skipUntil(s.line, from, urlEnd+"/")]
	colon := strings.IndexByte(authority, ':')
	at := strings.LastIndexByte(authority, '@')
	if at >= minTokenBytes && wordEnd(authority, 0) >= minTokenBytes { // a token in place of the user
		return span{from, from + at}
	}
	if colon < 0 || strings.ContainsAny(authority[:colon], "['?") {
		return span{}
	}
	start := from + colon + 1
	if at > colon {
		return span{start, from + at}
	}
	if at >= 0 || skip(s.line, start, digits) == wordEnd(s.line, start) { // a port
		return span{}
	}
	rest := s.line[start:skipUntil(s.ahead(start), start, urlEnd)]
	at = strings.LastIndexByte(rest, '@')
	if at >= 0 {
		return span{start, start + at}
	}
	end := from + len(authority)
	if end == len(s.line) || strings.Contains(authority, "…") || strings.Contains(authority, "...") { // cut before the @
		return span{start, end}
	}
	return span{}
}

// loginPassword reads user:password@host without a scheme.
func (s *scanner) loginPassword(user span) span {
	from := user.to + 1
	at := skipUntil(s.line, from, urlEnd+"@:/',")
	if !isAny(s.line, at, "@") || isAny(s.line, user.from-1, ":") || slices.Contains(notUsers, strings.ToLower(s.of(user))) {
		return span{}
	}
	if s.line[from:at] == "celery" || strings.HasPrefix(s.line[at:], "@sha256:") { // a worker's name, an image's digest
		return span{}
	}
	rest := s.line[at:skipUntil(s.line, at, urlEnd+":/',")]
	return span{from, at + strings.LastIndexByte(rest, '@')}
}

// credentials reads what follows the name of an HTTP authentication scheme.
func (s *scanner) credentials(space int) span {
	if !isAny(s.line, space, " ") {
		return span{}
	}
	value := span{space + 1, skip(s.line, space+1, base64Bytes+"_-.~|")}
	text := strings.TrimRight(s.of(value), "=")
	if len(text) < 6 || isWord(text) || strings.Contains(text, "=") { // Basic authentication, Bearer realm="api"
		return span{}
	}
	return value
}

// webhookToken reads the URLs of Slack, Discord and Telegram. It goes by the path, since errors often print the host elsewhere.
func (s *scanner) webhookToken(segment span) span {
	name, rest := s.of(segment), s.line[segment.to:]
	from := segment.to + 1
	switch {
	case name == "services" && strings.HasPrefix(rest, "/T") && strings.HasPrefix(s.line[wordEnd(s.line, from):], "/B"):
		from = wordEnd(s.line, wordEnd(s.line, from)+1) + 1
	case name == "webhooks" && isAny(rest, 1, digits):
		from = wordEnd(s.line, from) + 1
	case strings.HasPrefix(name, "bot") && isAny(name, 3, digits):
	default:
		return span{}
	}
	to := wordEnd(s.line, from)
	if to-from < minTokenBytes || !isAny(s.line, from-1, "/:") {
		return span{}
	}
	return span{from, to}
}

const privateKeyMark = "PRIVATE KEY-----"

// privateKey reads a PEM block that is printed on one line.
func (s *scanner) privateKey(from int) span {
	at := strings.Index(s.ahead(from)[from:], privateKeyMark)
	if at < 0 {
		return span{}
	}
	from += at + len(privateKeyMark)
	return span{from, skip(s.line, from, base64Bytes+`\ `)}
}

// privateKeyLine returns the start of the line if it continues a PEM block.
func (s *scanner) privateKeyLine() (key span) {
	if s.inPrivateKey {
		key.to = skip(s.line, 0, base64Bytes)
		if key.to == len(s.line) {
			return key
		}
		if key.to < minTokenBytes || isAny(s.line, key.to, ":") { // the block has ended
			key = span{}
		}
	}
	s.inPrivateKey = !s.isSource && strings.HasSuffix(s.line, privateKeyMark) &&
		strings.LastIndex(s.line, "-----BEGIN") > strings.LastIndex(s.line, "-----END")
	return key
}
