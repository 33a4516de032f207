package celeryevent

import (
	"encoding/json"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Why a text has no certain value. Each reads as the end of "the arguments are".
var (
	ErrCut        = errors.New("truncated")
	ErrNotLiteral = errors.New("not plain text, numbers, lists and dicts")
	ErrAmbiguous  = errors.New("ambiguous, because Celery prints backslashes and invalid characters in a way that cannot be read back")
)

// maxLiteralDepth is beyond the three levels that Celery prints.
const maxLiteralDepth = 8

var number = regexp.MustCompile(`^-?(0|[1-9]\d*)(\.\d+)?(e[-+]\d+)?`)

// LiteralToJSON reads a value as Celery's saferepr prints it, and returns what Celery's JSON serializer would have sent.
// It accepts no other spelling: that would be the sender's own argsrepr, which need not have the real values.
func LiteralToJSON(text string) ([]byte, error) {
	if strings.ContainsRune(text, utf8.RuneError) {
		return nil, ErrAmbiguous
	}
	p := literalParser{rest: text}
	if err := p.value(0); err != nil {
		return nil, err
	}
	if p.rest != "" {
		return nil, p.unexpected()
	}
	return p.out, nil
}

type literalParser struct {
	rest string
	out  []byte
}

// take consumes the prefix if it is there, and writes its translation.
func (p *literalParser) take(prefix, asJSON string) bool {
	rest, found := strings.CutPrefix(p.rest, prefix)
	if found {
		p.rest, p.out = rest, append(p.out, asJSON...)
	}
	return found
}

func (p *literalParser) unexpected() error {
	if p.rest == "" || strings.HasPrefix(p.rest, "...") || strings.HasPrefix(p.rest, ", ...") {
		return ErrCut
	}
	return ErrNotLiteral
}

func (p *literalParser) value(depth int) error {
	element := func() error { return p.value(depth + 1) }
	switch {
	case depth > maxLiteralDepth:
		return ErrNotLiteral
	case p.take("None", "null"), p.take("True", "true"), p.take("False", "false"):
		return nil
	case p.take("[", "["):
		return p.elements("]", "]", element)
	case p.take("(", "["):
		return p.tuple(element)
	case p.take("{", "{"):
		keys := map[string]bool{}
		return p.elements("}", "}", func() error { return p.member(keys, element) })
	case strings.HasPrefix(p.rest, "'"):
		_, err := p.quoted()
		return err
	}
	return p.number()
}

func (p *literalParser) elements(end, endInJSON string, element func() error) error {
	for isFirst := true; !p.take(end, endInJSON); isFirst = false {
		if !isFirst && !p.take(", ", ",") {
			return p.unexpected()
		}
		if err := element(); err != nil {
			return err
		}
	}
	return nil
}

func (p *literalParser) tuple(element func() error) error {
	if p.take(")", "]") {
		return nil
	}
	if err := element(); err != nil || p.take(",)", "]") {
		return err
	}
	if strings.HasPrefix(p.rest, ", )") || !p.take(", ", ",") {
		return p.unexpected()
	}
	return p.elements(")", "]", element)
}

// member refuses a key that is not a string, because serializers treat those differently.
func (p *literalParser) member(keys map[string]bool, element func() error) error {
	if !strings.HasPrefix(p.rest, "'") {
		return p.unexpected()
	}
	key, err := p.quoted()
	if err != nil {
		return err
	}
	if keys[key] || !p.take(": ", ":") {
		return p.unexpected()
	}
	keys[key] = true
	return element()
}

// quoted reads a string. Celery escapes quotes and nothing else, so \' may also be a backslash at the end of the string.
func (p *literalParser) quoted() (string, error) {
	var text strings.Builder
	for at := 1; at < len(p.rest); at++ {
		switch c := p.rest[at]; c {
		case '\\':
			after, isQuote := strings.CutPrefix(p.rest[at+1:], "'")
			if !isQuote || strings.IndexAny(after, ",:)]}") == 0 {
				return "", ErrAmbiguous
			}
			text.WriteByte('\'')
			at++
		case '\'':
			if strings.HasSuffix(text.String(), "...") {
				return "", ErrCut
			}
			encoded, _ := json.Marshal(text.String()) // a string cannot fail
			p.rest, p.out = p.rest[at+1:], append(p.out, encoded...)
			return text.String(), nil
		default:
			text.WriteByte(c)
		}
	}
	return "", ErrCut
}

func (p *literalParser) number() error {
	text := number.FindString(p.rest)
	var err error
	if strings.ContainsAny(text, ".e") {
		_, err = strconv.ParseFloat(text, 64)
	} else {
		_, err = strconv.ParseInt(text, 10, 64)
	}
	if err != nil {
		return p.unexpected()
	}
	p.take(text, text)
	return nil
}
