package contract

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf16"

	"signalbox/appliance/appliancetest/needs"

	"github.com/google/uuid"
)

// bodyCap is the largest body that any route accepts by default.
const bodyCap = 16 << 20

// TestStatedLimits compares the limits in the OpenAPI document with those of a server that has the default max_payload_size.
func TestStatedLimits(t *testing.T) {
	needs.Time(t)
	for _, a := range areas {
		t.Run(a.name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, a)
			if a.name == "queues" {
				newChannel(w) // for rules that notify
			}
			for _, r := range a.routes {
				w.checkPathFormats(r)
				if body := r.operation(t).RequestBody; body != nil && body.Content["application/json"].Schema != nil {
					c := limitCheck{w, r, newField("", body.Content["application/json"].Schema)}
					c.textsStateLimits()
					maxima := c.eachLimit()
					c.acceptedTogether(maxima, c.largestFits())
				}
			}
		})
	}
}

// checkPathFormats requires the format uuid on exactly those path parameters that refuse other texts as invalid.
func (w *world) checkPathFormats(r route) {
	method, path, query := r.split()
	for i, name := range placeholder.FindAllString(path, -1) {
		_, answer := w.send(method, strings.Replace(path, name, "no-such", 1)+"?"+query, r.body)
		if format := r.operation(w.t).Parameters[i].Schema.Format; (format == "uuid") != strings.Contains(string(answer), "UUID") {
			w.t.Errorf("%s: %s has the format %q, but another text gets %s", r.request, name, format, answer)
		}
	}
}

// limitCheck tests the body of one route.
type limitCheck struct {
	*world
	route
	root field
}

// textsStateLimits matters because the body limit leaves little room for a text that states none.
func (c limitCheck) textsStateLimits() {
	for _, f := range c.root.all() {
		if f.is("string") && f.Enum == nil && f.Format == "" && f.MaxLength == nil && f.maxBytes() == 0 &&
			unboundedTexts.find(c.route, f.path) == "" {
			c.t.Errorf("%s: %s states no limit", c.request, f.path)
		}
	}
}

// eachLimit sends each field at its limits and one beyond. It returns the maxima that were accepted, grouped by their companions.
func (c limitCheck) eachLimit() map[string][]limit {
	accepted := map[string][]limit{}
	for _, f := range c.root.all() {
		for _, l := range f.limits() {
			name := fmt.Sprintf("%s=%d", f.path, l.n)
			at, beyond := c.try(c.set(c.base(f), f, l.n)), c.try(c.set(c.base(f), f, l.beyond))
			unreachable := unreachableLimits.find(c.route, name) != ""
			if at.status == 413 || at.status == 500 || !at.accepted && !unreachable {
				c.t.Errorf("%s: %s is refused: %s", c.request, name, at.text)
			} else if at.accepted && unreachable {
				c.t.Errorf("%s: %s is accepted; remove it from unreachableLimits", c.request, name)
			} else if (beyond.accepted || beyond.status/100 != 4) && lenientLimits.find(c.route, name) == "" {
				c.t.Errorf("%s: %s is not the limit, %d gets %s", c.request, name, l.beyond, beyond.text)
			}
			if group := companions.find(c.route, f.path); at.accepted && l.isMax() {
				accepted[group] = append(accepted[group], l)
			}
		}
	}
	return accepted
}

// acceptedTogether sends the valid request with all the maxima of a group at once.
func (c limitCheck) acceptedTogether(maxima map[string][]limit, fullLists bool) {
	for _, group := range slices.Sorted(maps.Keys(maxima)) {
		body := c.base(maxima[group][0].field)
		for _, l := range maxima[group] {
			if fullLists || l.MaxItems == nil {
				body = c.set(body, l.field, l.n)
			}
		}
		if got := c.try(body); !got.accepted {
			c.t.Errorf("%s: the largest valid request is refused: %s", c.request, got.text)
		}
	}
}

// largestFits sends every field at its maximum, even those that exclude each other, so no legal request is larger.
// Above the cap, lists get one item; eachLimit has sent them at full length.
func (c limitCheck) largestFits() (fullLists bool) {
	body, fits := largest(c.root, bodyCap, "\n")
	if !fits {
		body, _ = largest(c.root, 1, "\n")
	}
	if got := c.tryText(body); got.status == 413 || got.status == 500 {
		c.t.Errorf("%s: the largest request, of %d bytes, gets %s", c.request, len(body), got.text)
	}
	return fits
}

// largest writes the longest JSON for a field, indented, unless it exceeds bodyCap.
func largest(f field, maxItems int, newline string) (text string, fits bool) {
	inner := newline + "    "
	switch {
	case f.maxBytes() > 0:
		before, after := wrapper(f)
		text = before + `"` + strings.Repeat(`\u003c`, f.maxBytes()-len(before+after)) + `"` + after
	case f.MaxLength != nil:
		text = `"` + strings.Repeat(`\ud83d\ude00`, *f.MaxLength) + `"`
	case f.Enum != nil:
		text = encode(slices.MaxFunc(f.Enum, func(a, b any) int { return len(a.(string)) - len(b.(string)) }))
	case f.is("string"):
		text = encode(unknownID)
	case f.is("boolean"):
		text = "false"
	case f.is("array"):
		n := min(*f.MaxItems, maxItems)
		item, fits := largest(f.item(), maxItems, inner)
		if !fits || n*len(item) > bodyCap {
			return "", false
		}
		text = "[" + strings.TrimSuffix(strings.Repeat(inner+item+",", n), ",") + newline + "]"
	case f.is("object"):
		var members []string
		for _, name := range f.PropertyOrder {
			member, fits := largest(f.member(name), maxItems, inner)
			if !fits {
				return "", false
			}
			members = append(members, inner+encode(name)+": "+member)
		}
		text = "{" + strings.Join(members, ",") + newline + "}"
	default:
		text = strconv.FormatFloat(*cmp.Or(f.Maximum, new(1e18)), 'f', 0, 64)
	}
	return text, len(text) <= bodyCap
}

// wrapper turns a string into a value of the field's type.
func wrapper(f field) (before, after string) {
	switch {
	case f.is("array"):
		return "[", "]"
	case f.is("object"):
		return `{"a":`, "}"
	}
	return "", ""
}

type result struct {
	status   int
	accepted bool // as far as the state of the world allows
	text     string
}

func (c limitCheck) try(body any) result { return c.tryText(c.escaped(body)) }

func (c limitCheck) tryText(body string) result {
	method, path, query := c.split()
	status, answer := c.send(method, path+"?"+query, body)
	if status/100 != 2 {
		return result{status, status == c.refused, fmt.Sprintf("%d %.200s", status, abbreviate(string(answer)))}
	}
	if c.reset != nil {
		c.reset(c.world, path, answer)
	}
	return result{status, true, strconv.Itoa(status)}
}

// base is the table's valid request with the companions of a field.
func (c limitCheck) base(f field) any {
	body := decode(cmp.Or(bodies.find(c.route, "body"), c.body))
	changes, _ := decode(companions.find(c.route, f.path)).(map[string]any)
	for name, value := range changes {
		body = replace(body, strings.Split(definitionPrefix.FindString(f.path)+name, "."), func(any) any { return value })
	}
	return body
}

// set gives a field of the body the length or value n.
func (c limitCheck) set(body any, f field, n int64) any {
	return replace(body, strings.Split(f.path, "."), func(old any) any {
		switch {
		case f.is("string"):
			return c.text(f, int(n))
		case f.maxBytes() > 0:
			before, after := wrapper(f)
			return json.RawMessage(c.pad(cmp.Or(formats.find(c.route, f.path), before+`"*"`+after), int(n)))
		case f.is("array"):
			given, _ := old.([]any)
			items := make([]any, n)
			for i := range items {
				items[i] = c.item(f.item(), i, given)
			}
			return items
		}
		return n
	})
}

func replace(node any, path []string, change func(any) any) any {
	if len(path) == 0 {
		return change(node)
	}
	if path[0] == "0" {
		list, _ := node.([]any)
		if len(list) == 0 {
			list = []any{nil}
		}
		for i := range list {
			list[i] = replace(list[i], path[1:], change)
		}
		return list
	}
	object := map[string]any{}
	given, _ := node.(map[string]any)
	maps.Copy(object, given) // the items of a list may share one map
	object[path[0]] = replace(object[path[0]], path[1:], change)
	return object
}

// item is a short item for a list. It repeats what the valid request has, which exists in the world.
func (c limitCheck) item(f field, i int, given []any) any {
	switch {
	case len(given) > 0:
		return given[0]
	case f.Enum != nil:
		return f.Enum[i%len(f.Enum)]
	case f.Format == "uuid":
		return uuid.NewString()
	case f.is("string"):
		return c.text(f, 12)
	}
	return 1
}

// text is a new text of length n. Where any character is allowed, each takes four bytes.
func (c limitCheck) text(f field, n int) string {
	if format := formats.find(c.route, f.path); format != "" || f.MaxLength == nil {
		return c.pad(cmp.Or(format, "*"), n)
	}
	c.serial++
	const firstIdeograph, ideographs = 0x20000, 42_000
	return strings.Repeat(string(rune(firstIdeograph+c.serial%ideographs)), n)
}

// pad brings a format to n bytes: * becomes letters that differ from call to call, ~ spaces, # zeros, % directories.
func (c limitCheck) pad(format string, n int) string {
	if format = c.expand(format); n < len(format)-1 && strings.ContainsAny(format, "*~#%") {
		return format[:n]
	}
	n = max(0, n-len(format)+1)
	c.serial++
	letters := []byte(strings.Repeat("a", n))
	for i, rest := 0, c.serial; i < n && rest > 0; i, rest = i+1, rest/26 {
		letters[i] += byte(rest % 26)
	}
	return strings.NewReplacer("*", string(letters), "~", strings.Repeat(" ", n), "#", strings.Repeat("0", n),
		"%", strings.Repeat("directory/", n/10+1)[:n]).Replace(format)
}

// escaped writes JSON with every character of its texts as \uXXXX. Identifiers and raw JSON stay as they are.
func (c limitCheck) escaped(node any) string {
	var parts []string
	switch v := node.(type) {
	case map[string]any:
		for name, member := range v {
			parts = append(parts, encode(name)+": "+c.escaped(member))
		}
		return "{" + strings.Join(parts, ", ") + "}"
	case []any:
		for _, item := range v {
			parts = append(parts, c.escaped(item))
		}
		return "[" + strings.Join(parts, ", ") + "]"
	case string:
		if v = c.expand(v); uuid.Validate(v) == nil {
			return `"` + v + `"`
		}
		var text []byte
		for _, unit := range utf16.Encode([]rune(v)) {
			text = hex.AppendEncode(append(text, `\u`...), []byte{byte(unit >> 8), byte(unit)})
		}
		return `"` + string(text) + `"`
	case json.RawMessage:
		return string(v)
	}
	return encode(node)
}
