package frame

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"regexp"
)

// maxNesting is the deepest nesting of objects and arrays in a frame or file.
const maxNesting = 32

// An empty object takes three bytes of text and hundreds of memory. Valid ones take more than objectBytes on average, and objectSlack
// allows for a few that hold only defaults.
const (
	objectBytes = 8
	objectSlack = 64
)

// The lists whose lengths are negotiated, as JSON pointers in both spellings.
var (
	entryLists  = regexp.MustCompile(`^/inventory(C|_c)hunk/(\w+/entries|content(T|_t)ree/files)$`)
	cursorLists = regexp.MustCompile(`^/register\w+/(active(J|_j)obs|control(C|_c)ursors)$`)
)

// bounds are the lengths of those lists.
type bounds struct{ entries, cursors int64 }

// scan is checks 3 and 4. It bounds the memory that parsing data will take.
func scan(data []byte, most bounds) *Violation {
	d := jsontext.NewDecoder(bytes.NewBuffer(data))
	if d.PeekKind() != '{' {
		return violation(3, 0, "not a JSON object")
	}
	for objects := 0; ; {
		depth := d.StackDepth()
		_, length := d.StackIndex(depth)
		token, err := d.ReadToken()
		at := int(d.InputOffset())
		if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
			at = int(syntax.ByteOffset)
		}
		switch kind := token.Kind(); {
		case errors.Is(err, jsontext.ErrDuplicateName):
			return violation(4, at, "a key twice in one object")
		case err != nil:
			return violation(3, at, "not valid JSON in UTF-8")
		case d.StackDepth() > maxNesting:
			return violation(3, at-1, "nested too deeply")
		case d.StackDepth() == 0:
			if rest := bytes.TrimLeft(data[at:], " \t\r\n"); len(rest) > 0 {
				return violation(3, len(data)-len(rest), "more after the object")
			}
			return nil
		case kind == '{':
			if objects++; (objects-objectSlack)*objectBytes > len(data) {
				return violation(4, at-1, "more objects than the length allows")
			}
		case kind == ']' && length > most.entries && entryLists.MatchString(string(d.StackPointer())):
			return violation(4, at-1, "more entries in a chunk than the limit")
		case kind == ']' && length > most.cursors && cursorLists.MatchString(string(d.StackPointer())):
			return violation(4, at-1, "more cursors in a registration than the limit")
		}
	}
}
