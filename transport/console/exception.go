package console

import (
	"cmp"
	"regexp"
	"strings"

	"signalbox/appliance/agent/task"
)

// exceptionView is an exception with its traceback, for the partial "exception".
type exceptionView struct {
	Message   string
	Diagnosis string
	Parts     []tracebackPart // together they are the traceback's text
}

// tracebackPart is lines in a row that are all of the application's own code, or all not.
type tracebackPart struct {
	Text string
	Own  bool
}

var libraryFrame = regexp.MustCompile(`[/\\](site-packages|dist-packages|lib[/\\]python[\d.]+)[/\\]|File "<`)

// groupMargin is the box around the tracebacks of an exception group.
var groupMargin = regexp.MustCompile(`^ +(\| |\+)`)

func exceptionOf(message, traceback string) *exceptionView {
	if traceback == "" && task.IsTraceback(message) { // as RQ's agent reports it
		message, traceback = "", message
	}
	e := &exceptionView{Message: clip(2000, cmp.Or(message, task.Headline(traceback), "The worker did not report an exception."))}
	e.Diagnosis = task.Diagnosis(e.Message, traceback)
	own := false
	for line := range strings.Lines(clip(16<<10, strings.Trim(traceback, "\r\n"))) {
		text := strings.TrimPrefix(line, groupMargin.FindString(line))
		if !strings.HasPrefix(text, "    ") { // source lines belong to the frame above
			own = strings.HasPrefix(text, `  File "`) && !libraryFrame.MatchString(line)
		}
		if n := len(e.Parts); n > 0 && e.Parts[n-1].Own == own {
			e.Parts[n-1].Text += line
		} else {
			e.Parts = append(e.Parts, tracebackPart{line, own})
		}
	}
	return e
}
