package redact

import (
	"encoding/base64"
	"path"
	"slices"
	"strings"
)

// This file finds the token in a link that acts for whoever opens it, such as one that resets a password.
// A random segment alone proves nothing, because most are the ids that someone needs to understand a failure.

const (
	linkEnd        = urlEnd + `'\`
	linkTokenBytes = digits + lowercase + uppercase + "_-.:~%"
	minLinkToken   = 16
)

// linkPurposes begin a word in the path of such a link.
var linkPurposes = []string{"activat", "confirm", "forgot", "hook", "invit", "login", "magic", "passw", "recover", "reset", "signin",
	"token", "unlock", "unsubscribe", "verif", "webhook"}

// notPurposes stand before a name that someone chose: a host, or the project in a link to Signalbox itself.
var notPurposes = []string{"//", "/p/", "/projects/"}

// linkToken returns the token that begins at a word in the path or query of a URL.
func (s *scanner) linkToken(word span) span {
	if word.from >= s.linkUntil {
		if s.beginsLink(word) {
			s.linkUntil = skipUntil(s.line, word.to, linkEnd)
		}
		return span{}
	}
	token := strings.TrimRight(s.line[word.from:skip(s.line, word.from, linkTokenBytes)], ".:")
	if !isLinkToken(token) {
		return span{}
	}
	return span{word.from, word.from + len(token)}
}

func (s *scanner) beginsLink(segment span) bool {
	before, name := s.line[:segment.from], s.of(segment)
	if !strings.HasSuffix(before, "/") || !isAny(s.line, segment.to, "/?.#") {
		return false
	}
	if slices.ContainsFunc(notPurposes, func(end string) bool { return strings.HasSuffix(before, end) }) {
		return false
	}
	return namesPurpose(name) || isEncodedUserID(name)
}

func namesPurpose(segment string) bool {
	for word := range strings.FieldsFuncSeq(strings.ToLower(segment), isWordSeparator) {
		if slices.ContainsFunc(linkPurposes, func(purpose string) bool { return strings.HasPrefix(word, purpose) }) {
			return true
		}
	}
	return false
}

// isEncodedUserID recognizes the segment before the token in Django's links, whatever language the rest of the path is in.
func isEncodedUserID(segment string) bool {
	if !isAny(segment, 0, "MNOYZ") { // how a hexadecimal digit begins in Base64
		return false
	}
	decoded, err := base64.RawURLEncoding.Strict().DecodeString(segment)
	if err != nil {
		return false
	}
	id := string(decoded)
	isUUID := len(id) == len("00000000-0000-0000-0000-000000000000") && skip(id, 0, digits+"abcdef-") == len(id)
	return isUUID || skip(id, 0, digits) == len(id)
}

// isLinkToken tells a token from words, dates and the names of files.
func isLinkToken(text string) bool {
	if len(text) < minLinkToken || isFileName(text) {
		return false
	}
	// Words and dates are joined by separators. In a token, letters and digits alternate, or capitals are too frequent for words.
	changes, capitals := 0, 0
	for i := range len(text) {
		if isAny(text, i, uppercase) {
			capitals++
		}
		isLetter := isAny(text, i, lowercase+uppercase)
		if isLetter && isAny(text, i-1, digits) || isLetter && isAny(text, i+1, digits) {
			changes++
		}
	}
	isMixedCase := capitals*4 > len(text) && strings.ContainsAny(text, lowercase)
	return changes >= 2 || isMixedCase
}

func isFileName(text string) bool {
	const longestExtension = len(".xlsx")
	extension := path.Ext(text)
	return extension != "" && len(extension) <= longestExtension
}

func isWordSeparator(r rune) bool { return r == '-' || r == '_' }
