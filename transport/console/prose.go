package console

import (
	"regexp"
	"time"
)

// phrase is a part of a sentence of the server: one of text, code, the id of an archive job and a time.
type phrase struct {
	Text, Code, Job string
	At              *time.Time
}

// proseMarks finds `code`, and times with the distance that may follow them.
var proseMarks = regexp.MustCompile("`([^`]+)`" +
	`|(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|\+00:00))(?: \((?:in \d+ \w+|\d+ \w+ ago)\))?`)

// prose splits a sentence that was written for a terminal, so that a page can show its times in the visitor's zone. Distances are
// dropped: they would change a live page at every render.
func prose(x any) (out []phrase) {
	text, from := clip(2000, x), 0
	for _, m := range proseMarks.FindAllStringSubmatchIndex(text, -1) {
		var p phrase
		if m[2] >= 0 {
			p.Code = text[m[2]:m[3]]
		} else if t, err := time.Parse(time.RFC3339, text[m[4]:m[5]]); err == nil {
			p.At = &t
		} else {
			continue
		}
		out, from = append(out, phrase{Text: text[from:m[0]]}, p), m[1]
	}
	return append(out, phrase{Text: text[from:]})
}
