package celeryevent

import (
	"bytes"
	"encoding/json"
	"regexp"

	"github.com/google/uuid"

	"signalbox/appliance/kit/rawjson"
)

// maxValues bounds the memory of a parsed text.
const maxValues = 2 << 20

// ParseJSON reads what Python's json module writes, which is more than strict JSON. A lone surrogate, as in a file name that is not
// UTF-8, becomes the text that Python logs for it. NaN, Infinity and values beyond rawjson's limits become null.
func ParseJSON(text []byte) (*rawjson.Doc, error) {
	if doc, err := rawjson.ParseAtMost(text, maxValues); err == nil {
		return doc, nil
	}
	return rawjson.ParseAtMost(toStrictJSON(text), maxValues)
}

func toStrictJSON(text []byte) []byte {
	text = bytes.ToValidUTF8(text, []byte("\uFFFD"))
	out := make([]byte, 0, len(text))
	for depth := 0; len(text) > 0; {
		token := text[:tokenLength(text)]
		text = text[len(token):]
		opens, closes := token[0] == '[' || token[0] == '{', token[0] == ']' || token[0] == '}'
		if opens {
			depth++
		}
		switch {
		case depth == rawjson.MaxDepth+1 && opens:
			out = append(out, "null"...)
		case depth > rawjson.MaxDepth:
		case token[0] == '"':
			out = appendWithoutSurrogates(out, token)
		case isOutOfRange(token):
			out = append(out, "null"...)
		default:
			out = append(out, token...)
		}
		if closes {
			depth--
		}
	}
	return out
}

// tokenLength measures the string, number, word or single other byte at the start of the text.
func tokenLength(text []byte) int {
	if text[0] != '"' {
		if end := bytes.IndexAny(text, "\"[]{},: \t\r\n"); end >= 0 {
			return max(end, 1)
		}
		return len(text)
	}
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}

func isOutOfRange(token []byte) bool {
	switch string(token) {
	case "NaN", "Infinity", "-Infinity":
		return true
	}
	return len(token) > 1 && !rawjson.Valid(token) && json.Valid(token)
}

// escapes matches an escaped backslash, a surrogate pair or a lone surrogate.
var escapes = regexp.MustCompile(`\\(?:\\|u(?i:d[89ab][0-9a-f]{2}\\ud[c-f][0-9a-f]{2}|d[89a-f][0-9a-f]{2}))`)

func appendWithoutSurrogates(out, quoted []byte) []byte {
	return append(out, escapes.ReplaceAllFunc(quoted, func(escape []byte) []byte {
		if len(escape) == len(`\udce9`) {
			return append([]byte{'\\'}, escape...)
		}
		return escape
	})...)
}

// Text returns a string, a number or one of Kombu's typed objects as text, and "" for anything else. Celery accepts all of them as
// the id of a task.
func Text(v rawjson.Value) string {
	switch v.Kind() {
	case rawjson.Int, rawjson.Float:
		return string(v.Raw())
	case rawjson.Object:
		return typedText(v.Get("__type__"), v.Get("__value__"))
	}
	text, _ := v.Str()
	return text
}

func typedText(kind, value rawjson.Value) string {
	hex, _ := value.Get("hex").Str()
	if id, err := uuid.Parse(hex); err == nil && kind.StrEqual("uuid") {
		return id.String()
	}
	if kind.StrEqual("bytes") {
		return "b'" + Text(value) + "'"
	}
	return Text(value)
}
