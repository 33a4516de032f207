package api

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"signalbox/transport"
)

const (
	markBytes    = 48 // enough for any mark of a cut
	shortenDepth = 8  // each level is parsed once more, so deeper values are cut as text
)

// shorten fits a JSON value into a budget of at least markBytes, and marks each cut in its place.
func shorten(v json.RawMessage, budget, depth int) json.RawMessage {
	if len(v) <= budget {
		return v
	}
	var (
		items  []json.RawMessage
		fields map[string]json.RawMessage
		text   string
	)
	switch {
	case json.Unmarshal(v, &text) == nil:
		return shortenText(text, budget)
	case depth == 0 || budget < 2*markBytes:
	case json.Unmarshal(v, &items) == nil:
		return encoded(firstItems(items, budget, depth-1))
	case json.Unmarshal(v, &fields) == nil && shortenFields(fields, budget, depth-1):
		return encoded(fields)
	}
	return shortenText(string(v), budget)
}

// shortenText keeps both ends: a traceback names its error last.
func shortenText(s string, budget int) json.RawMessage {
	for keep := min(len(s), budget-markBytes) / 2; ; keep = keep * 3 / 4 {
		head, tail := strings.ToValidUTF8(s[:keep], ""), strings.ToValidUTF8(s[len(s)-keep:], "")
		if out := encoded(fmt.Sprintf("%s[cut: %d bytes]%s", head, len(s)-len(head)-len(tail), tail)); len(out) <= budget || keep == 0 {
			return out
		}
	}
}

func firstItems(items []json.RawMessage, budget, depth int) []json.RawMessage {
	budget -= markBytes
	for i := range items {
		if i == 0 {
			items[0] = shorten(items[0], budget, depth)
		} else if len(items[i]) > budget {
			return append(items[:i], encoded(fmt.Sprintf("[cut: %d more]", len(items)-i)))
		}
		budget -= len(items[i]) + 1
	}
	return items
}

// shortenFields leaves small values whole, and shares the rest among the large ones. It is false if there are too many.
func shortenFields(fields map[string]json.RawMessage, budget, depth int) bool {
	names := slices.Sorted(maps.Keys(fields))
	slices.SortStableFunc(names, func(a, b string) int { return len(fields[a]) - len(fields[b]) })
	if budget -= len(encoded(names)) + len(names); budget < markBytes*len(names) {
		return false
	}
	for i, name := range names {
		fields[name] = shorten(fields[name], budget/(len(names)-i), depth)
		budget -= len(fields[name])
	}
	return true
}

func encoded(v any) json.RawMessage {
	b, _ := transport.EncodeJSON(v) // strings, and JSON that has been parsed
	return b
}
