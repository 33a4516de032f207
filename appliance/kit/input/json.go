package input

import (
	"bytes"
	"errors"
	"fmt"

	"signalbox/appliance/kit/rawjson"
)

// MaxValues limits the values of a JSON text, member names counted. Its size alone is no limit: a tiny value takes many times its
// length in memory.
const MaxValues = 1_000_000

// JSONError says where a text stops being JSON, and why.
type JSONError struct {
	At   Place
	Rule string
}

func (e *JSONError) Error() string { return fmt.Sprintf("is not JSON: %s: %s", e.At, e.Rule) }

// JSON decodes data and checks that it is one JSON value. The error is an *EncodingError or a *JSONError. What it returns
// is safe to give to encoding/json, which would put replacement characters for bad bytes and lone surrogates.
func JSON(data []byte) ([]byte, error) {
	data, err := Decode(data)
	if err != nil {
		return nil, err
	}
	doc, err := rawjson.ParseAtMost(data, MaxValues)
	if syntax, ok := errors.AsType[*rawjson.SyntaxError](err); ok {
		at := min(syntax.Offset, len(data))
		return nil, &JSONError{placeAfter(data[:at]), mistake(data, at, syntax.Rule)}
	}
	doc.Release()
	return data, err
}

// mistake names the habits of other languages, of which the parser only knows that it expected something else.
func mistake(data []byte, at int, rule string) string {
	switch rest := data[at:]; {
	case len(bytes.TrimSpace(data)) == 0:
		return "the text is empty"
	case hasPrefix(rest, "//", "/*", "#"):
		return "JSON has no comments"
	case hasPrefix(rest, "'", "“", "”", "„", "‘"):
		return `strings and names need plain double quotes (")`
	case hasPrefix(rest, "NaN", "Infinity"):
		return "JSON has no NaN or Infinity"
	case hasPrefix(rest, "True", "False", "None"):
		return "write true, false or null"
	case hasPrefix(rest, "\u00a0"):
		return "a no-break space stands where a plain one belongs"
	}
	return rule
}
