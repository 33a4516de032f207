package redact

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// notMailboxes stand before an @ and a host name in a git remote and in the default name of a Celery worker.
var notMailboxes = []string{"git", "celery"}

// fileExtensions end names such as logo@2x.png. None is a top-level domain.
var fileExtensions = []string{"png", "jpg", "jpeg", "gif", "webp", "avif", "heic", "svg", "ico", "pdf", "js", "css", "json", "html",
	"txt", "csv", "log", "gz", "tgz", "service", "socket", "timer"}

// Addresses masks the email addresses in a text.
func Addresses(text string) string {
	var out strings.Builder
	copied := 0
	for at := strings.IndexByte(text, '@'); at >= 0 && at < len(text); at++ {
		if text[at] != '@' {
			continue
		}
		mailbox, host := mailboxAtEnd(text[copied:at]), hostAtStart(text[at+1:])
		if isAddress(mailbox, host) {
			out.WriteString(text[copied:at-len(mailbox)] + Mask)
			copied = at + 1 + len(host)
			at = copied - 1
		}
	}
	if copied == 0 {
		return text
	}
	return out.String() + text[copied:]
}

func isAddress(mailbox, host string) bool {
	dot := strings.LastIndexByte(host, '.')
	if mailbox == "" || dot <= 0 || slices.Contains(notMailboxes, mailbox) {
		return false
	}
	top := strings.ToLower(host[dot+1:])
	isDomain := utf8.RuneCountInString(top) > 1 && !strings.ContainsAny(top, digits+"-") || strings.HasPrefix(top, "xn--")
	if !isDomain {
		return false
	}
	// A file that is named after an address still gives it away.
	return !slices.Contains(fileExtensions, top) || isAddress(mailbox, host[:dot])
}

func mailboxAtEnd(text string) string {
	var run scriptRun
	from := len(text)
	for from > 0 {
		r, size := utf8.DecodeLastRuneInString(text[:from])
		if !strings.ContainsRune("._%+-", r) && !run.takes(r) {
			break
		}
		from -= size
	}
	return text[from:]
}

func hostAtStart(text string) string {
	var label scriptRun
	end := 0
	for i, r := range text {
		switch {
		case r == '.':
			if end < i { // a full stop, or an ellipsis
				return text[:end]
			}
			label = scriptRun{}
		case r == '-':
		case label.takes(r):
			end = i + utf8.RuneLen(r)
		default:
			return text[:end]
		}
	}
	return text[:end]
}

// scriptRun tells where a name ends in a sentence whose script puts no spaces around it.
type scriptRun struct{ hasBegun, isUnspaced bool }

func (s *scriptRun) takes(r rune) bool {
	if !unicode.IsLetter(r) {
		return unicode.IsDigit(r) || unicode.IsMark(r)
	}
	isUnspaced := r >= utf8.RuneSelf && (r == 'ー' || unicode.In(r, unicode.Han, unicode.Hiragana, unicode.Katakana, unicode.Hangul, unicode.Thai))
	if !s.hasBegun {
		s.hasBegun, s.isUnspaced = true, isUnspaced
	}
	return s.isUnspaced == isUnspaced
}
