package folder

import (
	"errors"
	"strings"
)

// This file has the wildcards of gitignore. As in git, they match bytes and not characters.

// namePattern matches one name of a path.
type namePattern struct {
	tokens   []token
	anyDepth bool // "**": it matches any number of names
}

// token is a star, or matches one byte of a set.
type token struct {
	star bool
	set  [4]uint64
}

func (t *token) add(from, to byte) {
	for c := int(from); c <= int(to); c++ {
		t.set[c/64] |= 1 << (c % 64)
	}
}

func (t *token) has(c byte) bool { return t.set[c/64]&(1<<(c%64)) != 0 }

var errOpenBracket = errors.New("a [ is not closed")

// compile splits a pattern at the slashes outside its brackets.
func compile(text string) (parts []namePattern, err error) {
	for more := true; more; {
		var part namePattern
		start := text
		for text != "" && text[0] != '/' && !strings.HasPrefix(text, `\/`) {
			var t token
			if t, text, err = nextToken(text); err != nil {
				return nil, err
			}
			part.tokens = append(part.tokens, t)
		}
		name := start[:len(start)-len(text)]
		if name == "" || name == "." || name == ".." {
			return nil, errors.New(`a name in it is empty, "." or ".."`)
		}
		part.anyDepth = len(name) > 1 && strings.Trim(name, "*") == ""
		parts = append(parts, part)
		_, text, more = strings.Cut(text, "/")
	}
	return parts, nil
}

func nextToken(text string) (t token, rest string, err error) {
	switch text[0] {
	case '*':
		t.star = true
	case '?':
		t.add(0, 0xff)
	case '[':
		return bracket(text[1:])
	default:
		c, rest, ok := nextByte(text)
		if !ok {
			return t, "", errors.New("it ends with a backslash")
		}
		t.add(c, c)
		return t, rest, nil
	}
	return t, text[1:], nil
}

// nextByte reads a byte that may be escaped.
func nextByte(text string) (c byte, rest string, ok bool) {
	text = strings.TrimPrefix(text, `\`)
	if text == "" {
		return 0, "", false
	}
	return text[0], text[1:], true
}

// namedClasses have the first and the last byte of each range.
var namedClasses = map[string]string{"alnum": "09AZaz", "alpha": "AZaz", "blank": "\t\t  ", "cntrl": "\x00\x1f\x7f\x7f", "digit": "09", "graph": "!~",
	"lower": "az", "print": " ~", "punct": "!/:@[`{~", "space": "\t\n\r\r  ", "upper": "AZ", "xdigit": "09AFaf"}

// bracket reads what follows a "[".
func bracket(text string) (t token, rest string, err error) {
	negated := strings.HasPrefix(text, "!") || strings.HasPrefix(text, "^")
	if negated {
		text = text[1:]
	}
	for first := true; first || !strings.HasPrefix(text, "]"); first = false {
		if text, err = t.addMember(text); err != nil {
			return t, "", err
		}
	}
	for i := 0; negated && i < len(t.set); i++ {
		t.set[i] = ^t.set[i]
	}
	return t, text[1:], nil
}

// addMember reads a named class, a byte or a range.
func (t *token) addMember(text string) (rest string, err error) {
	class, rest, closed := strings.Cut(text, "]")
	if closed && len(class) > 2 && strings.HasPrefix(class, "[:") && strings.HasSuffix(class, ":") {
		ranges, known := namedClasses[class[2:len(class)-1]]
		if !known {
			return "", errors.New("it names an unknown character class")
		}
		for i := 0; i < len(ranges); i += 2 {
			t.add(ranges[i], ranges[i+1])
		}
		return rest, nil
	}
	from, rest, ok := nextByte(text)
	to := from
	if len(rest) > 1 && rest[0] == '-' && rest[1] != ']' {
		to, rest, ok = nextByte(rest[1:])
	}
	if !ok {
		return "", errOpenBracket
	}
	t.add(from, max(from, to))
	return rest, nil
}

func (p *namePattern) matches(name string) bool {
	return matchStars(len(p.tokens), len(name),
		func(i int) bool { return p.tokens[i].star },
		func(i, n int) bool { return p.tokens[i].has(name[n]) })
}

func matchesPath(parts []namePattern, names []string) bool {
	return matchStars(len(parts), len(names),
		func(i int) bool { return parts[i].anyDepth },
		func(i, n int) bool { return parts[i].matches(names[n]) })
}
