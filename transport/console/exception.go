package console

import (
	"cmp"
	"regexp"
	"strings"

	"signalbox/appliance/agent/task"
)

// exceptionView is an exception with its traceback, for the partial "exception".
type exceptionView struct {
	Message string
	Parts   []tracebackPart // together they are the traceback's text
	Frames  []string        // stand in for the traceback while it is folded
	Folded  bool
}

// tracebackPart is lines in a row that are all of the application's own code, or all not.
type tracebackPart struct {
	Text string
	Own  bool
}

var libraryFrame = regexp.MustCompile(`[/\\](site-packages|dist-packages|lib[/\\]python[\d.]+)[/\\]|File "<`)

func exceptionOf(message, traceback string) *exceptionView {
	if traceback == "" && strings.HasPrefix(message, "Traceback (") { // as RQ's agent reports it
		message, traceback = "", message
	}
	e := &exceptionView{Message: clip(2000, cmp.Or(message, task.Headline(traceback), "The worker did not report an exception."))}
	own := false
	for line := range strings.Lines(clip(16<<10, strings.TrimSpace(traceback))) {
		if !strings.HasPrefix(line, "    ") { // source lines belong to the frame above
			own = strings.HasPrefix(line, `  File "`) && !libraryFrame.MatchString(line)
		}
		if n := len(e.Parts); n > 0 && e.Parts[n-1].Own == own {
			e.Parts[n-1].Text += line
		} else {
			e.Parts = append(e.Parts, tracebackPart{line, own})
		}
	}
	return e
}
