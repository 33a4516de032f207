package console

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dustin/go-humanize"

	"signalbox/appliance/access"
	"signalbox/appliance/kit/human"
	"signalbox/appliance/kit/printable"
	"signalbox/appliance/kit/truncate"
	"signalbox/transport"
	"signalbox/transport/api/shape"
)

// The API's fields are often pointers and of many types, so these functions take any value, and nil is an absent one.

const absent = "–"

func indirect(x any) reflect.Value { return reflect.Indirect(reflect.ValueOf(x)) }

// plain is a value as text.
func plain(x any) string {
	if s, ok := x.(string); ok {
		return s
	}
	if v := indirect(x); v.IsValid() {
		return fmt.Sprint(v.Interface())
	}
	return ""
}

// formatNumber formats a number of any type.
func formatNumber(x any, format func(float64) string) string {
	if v := indirect(x); v.IsValid() {
		return format(v.Convert(reflect.TypeFor[float64]()).Float())
	}
	return absent
}

// number is 1,204.
func number(x any) string {
	return formatNumber(x, func(n float64) string { return humanize.Comma(int64(n)) })
}

// count is "1 task" or "2 tasks". An irregular plural is given after the noun.
func count(n any, noun string, plural ...string) string {
	switch text := number(n); {
	case text == "1":
		return "1 " + noun
	case len(plural) > 0:
		return text + " " + plural[0]
	default:
		return text + " " + noun + "s"
	}
}

func size(x any) string {
	return formatNumber(x, func(n float64) string { return human.Size(uint64(n)) })
}

func millis(x any) string {
	return formatNumber(x, func(n float64) string { return human.DecimalSpan(n / 1000) })
}

func seconds(x any) string { return formatNumber(x, human.DecimalSpan) }

// moment is a time for a <time> element. Scripts replace Text by the age, or by the time in the visitor's zone.
type moment struct{ ISO, Text string }

// timeOf is in UTC, and zero for nil.
func timeOf(x any) time.Time {
	if v := indirect(x); v.IsValid() {
		return v.Convert(reflect.TypeFor[shape.Time]()).Interface().(shape.Time).Std().UTC()
	}
	return time.Time{}
}

func instant(x any) *moment {
	t := timeOf(x)
	if t.IsZero() {
		return nil
	}
	return &moment{t.Format(time.RFC3339), t.Format("2 Jan 15:04:05 UTC")}
}

// clip keeps at most n characters, and marks the cut.
func clip(n int, x any) string { return truncate.Excerpt(plain(x), n) }

// firstLine is as much of a text as a row can show.
func firstLine(x any) string {
	line, _, _ := strings.Cut(strings.TrimSpace(plain(x)), "\n")
	return clip(160, line)
}

// short is the beginning of an id.
func short(id any) string { return human.ShortID(plain(id)) }

// words turns a name such as retry_task into words.
func words(x any) string { return strings.ReplaceAll(plain(x), "_", " ") }

// actor is the name of whoever did something. The API calls the user of the admin socket or of a one-time link "local".
func actor(name any) string {
	if plain(name) == access.KindLocal {
		return "Local admin"
	}
	return plain(name)
}

// sentence gives a message of the server a capital and a full stop. A first word that looks like a name keeps its spelling.
func sentence(x any) string {
	s := plain(x)
	if s == "" {
		return ""
	}
	if first, _, _ := strings.Cut(s, " "); strings.Trim(first, "abcdefghijklmnopqrstuvwxyz") == "" {
		s = strings.ToUpper(s[:1]) + s[1:]
	}
	if last, _ := utf8.DecodeLastRuneInString(s); !strings.ContainsRune(".?!…", last) {
		s += "."
	}
	return s
}

// indentJSON lays a value out for reading. Raw JSON keeps its order and its numbers.
func indentJSON(x any) (string, error) {
	text, err := transport.EncodeJSON(x)
	if err != nil {
		return "", err
	}
	const most = 64 << 10 // indenting deeply nested JSON multiplies its size
	var buf bytes.Buffer
	if len(text) > most || json.Indent(&buf, text, "", "  ") != nil || buf.Len() > 4*most {
		return string(text), nil
	}
	return buf.String(), nil
}

func withoutControls(html []byte) []byte { return bytes.Map(printable.Rune, html) }

// readable is a value as a page shows it.
func readable(x any) string { return printable.Text(plain(x)) }
