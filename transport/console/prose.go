package console

import (
	"time"

	"signalbox/appliance/term"
)

// phrase is a part of a sentence of the server: one of text, code, the id of an archive job and a time.
type phrase struct {
	Text, Code, Job string
	At              *time.Time
}

// prose splits a sentence that was written for a terminal, so that a page can show its times in the visitor's zone. Distances are
// dropped: they would change a live page at every render.
func prose(x any) []phrase { return phrases(x, false) }

// archiveProse is prose in which the id of a job leads to the job.
func archiveProse(x any) []phrase { return phrases(x, true) }

func phrases(x any, linkJobs bool) (out []phrase) {
	for _, part := range term.ParseMarkup(clip(2000, x)) {
		p := phrase{Text: part.Text}
		switch {
		case part.Kind == term.KindCode:
			p = phrase{Code: part.Value}
		case part.Kind == term.KindJob && linkJobs:
			p = phrase{Job: part.Value}
		case part.Kind == term.KindTime:
			if t, err := time.Parse(time.RFC3339, part.Value); err == nil {
				p = phrase{At: &t}
			}
		}
		out = append(out, p)
	}
	return out
}
