package failure

import (
	"slices"
	"strings"
)

// cause is an exception inside an exception group.
type cause struct {
	class  string // with its module; "" when the text is cut before it
	frames []string
}

// lastTrace reads the traceback that ended the task, also where a chain goes on after an exception group.
func lastTrace(t trace) trace {
	for t.parts != "" {
		parts, after := cutParts(t.parts)
		next, ok := parseTrace(after)
		if !ok {
			t.parts = parts
			break
		}
		t = next
	}
	return t
}

// cutParts splits the box of an exception group from what follows it, which begins at the left edge.
func cutParts(text string) (parts, after string) {
	for rest := text; rest != ""; {
		line, more := cutLine(rest)
		if line == chainContext || line == chainCause {
			return text[:len(text)-len(rest)], rest
		}
		rest = more
	}
	return text, ""
}

// wholeLines drops the line at which a text was cut, unless it has a whole class before its colon.
func wholeLines(text string) string {
	if isMarkedCut(text) {
		text = strings.TrimSuffix(text[:strings.LastIndexByte(text, '[')], "\n")
	}
	if at := strings.LastIndexByte(text, '\n') + 1; !strings.Contains(text[at:], ": ") {
		return text[:at]
	}
	return text
}

// causes returns the different exceptions inside an exception group and its nested groups, in an order that does not depend on which
// was raised first. One that is cut counts only if no other is whole. Their frames include those of the group.
func (t *trace) causes() (list []cause) {
	if !t.group {
		return nil
	}
	add := func(text string) {
		part, ok := parseTrace(text)
		if !ok { // it was never raised by itself, and has no traceback
			line, _ := cutLine(text)
			part.class = classOf(unboxed(line))
		}
		if part.class == "" && (len(list) > 0 || len(part.frames) == 0) {
			return
		}
		part.frames = slices.Concat(t.frames, part.frames)
		list = append(list, cause{part.class, part.top()})
	}
	parts, from := wholeLines(t.parts), 0
	for rest := parts; rest != ""; {
		at := len(parts) - len(rest)
		var line string
		if line, rest = cutLine(rest); !startsParts(line) {
			continue
		}
		if !strings.Contains(line, "+-+") { // that opens a nested group, whose own traceback came before
			add(parts[from:at])
		}
		from = len(parts) - len(rest)
	}
	add(parts[from:])
	compare := func(a, b cause) int {
		if n := strings.Compare(a.class, b.class); n != 0 {
			return n
		}
		return slices.Compare(a.frames, b.frames)
	}
	slices.SortFunc(list, compare)
	return slices.CompactFunc(list, func(a, b cause) bool { return compare(a, b) == 0 })
}
