package redact

import "strings"

// Text masks the secrets inside a text, in time linear in its length.
//
// Failure groups are computed from masked tracebacks, so it keeps all that their fingerprint reads: line breaks, indentation, frame
// lines, exception classes and an agent's truncation mark.
func (r *Redactor) Text(text string) string {
	text = r.maskLines(text, false)
	if hasEncodedSeparator(text) {
		text = r.maskLines(text, true)
	}
	return text
}

// maskLines takes no function to scan with, because that would move the scanner to the heap for each string of each event.
func (r *Redactor) maskLines(text string, isEncoded bool) string {
	s := scanner{Redactor: r}
	frameIndent, next := 0, 0
	for line := range strings.Lines(withoutTruncationMark(text)) {
		indent := skip(line, 0, " \t|")
		s.line = strings.TrimRight(line[indent:], "\r\n")
		s.offset = next + indent
		next += len(line)
		if indent > 0 && isFrame(s.line) {
			frameIndent = indent
			continue
		}
		if indent <= frameIndent {
			frameIndent = 0
		}
		s.isSource = frameIndent > 0
		if isEncoded {
			s.scanEncoded()
		} else {
			s.scanLine()
		}
	}
	if s.secrets == nil {
		return text
	}
	var out []byte
	copied := 0
	for _, secret := range s.secrets {
		out = append(out, text[copied:secret.from]...)
		out = append(out, Mask...)
		copied = secret.to
	}
	return string(append(out, text[copied:]...))
}

func isFrame(line string) bool {
	return strings.HasPrefix(line, `File "`) && strings.Contains(line, `", line `)
}

func withoutTruncationMark(text string) string {
	const longestMark = 48
	tail := text[max(0, len(text)-longestMark):]
	open := strings.LastIndexByte(tail, '[')
	if open < 0 || !strings.Contains(tail[open:], "truncated") || strings.ContainsAny(tail[open:], `=:'"`) {
		return text
	}
	return strings.TrimSuffix(text, tail[open:])
}

// scanner reads a text line by line, and each line word by word.
type scanner struct {
	*Redactor
	secrets []span // in the whole text, in order

	line         string // without indentation and line break
	offset       int    // of line in the text
	isSource     bool   // line is source code in a traceback, where only string literals can be secrets
	openQuote    byte   // of the string literal being read in source code
	passwordFlag string // of the last program that line named; see passwordFlags
	linkUntil    int    // where the last link ends whose path says that it has a token
	inPrivateKey bool   // an earlier line began a PEM block
}

// span is a range of bytes in a line. The zero value means that nothing was found.
type span struct{ from, to int }

func (s *scanner) scanLine() {
	s.openQuote, s.passwordFlag, s.linkUntil = 0, "", 0
	for i := s.mask(s.privateKeyLine()); i < len(s.line); {
		if !wordBytes[s.line[i]] {
			i = s.skipPunctuation(i)
			continue
		}
		word := span{i, wordEnd(s.line, i)}
		found := s.byShape(word)
		if found.to == 0 && isAny(s.line, i-1, "/=") {
			found = s.linkToken(word)
		}
		if found.to == 0 {
			if found = s.byName(word); found.to != 0 { // an unquoted value would end at the first space between its groups
				found.to = max(found.to, accountNumberEnd(s.line, found.from))
			}
		}
		for i = word.to; i < found.from; {
			i = s.skipPunctuation(i)
		}
		i = max(i, s.mask(found))
	}
}

// skipPunctuation steps over one byte, or over an escape such as \n, whose letter does not belong to the next word.
func (s *scanner) skipPunctuation(i int) int {
	switch c := s.line[i]; {
	case c == '\\' && isAny(s.line, i+1, `nrt\'"`):
		return i + 2
	case c == s.openQuote:
		s.openQuote = 0
	case s.isSource && s.openQuote == 0 && isAny(s.line, i, quotes):
		s.openQuote = c
	}
	return i + 1
}

// mask notes a value as a secret, and returns where scanning goes on.
func (s *scanner) mask(value span) int {
	if value.to > value.from && !isPlaceholder(s.of(value), s.isSource) {
		s.secrets = append(s.secrets, span{s.offset + value.from, s.offset + value.to})
	}
	return value.to
}

func (s *scanner) of(part span) string { return s.line[part.from:part.to] }
