package term

import (
	"fmt"
	"slices"
	"strings"
)

// Sentence is a text in parts. Their texts, joined, are what a terminal prints.
type Sentence struct {
	Code  string `json:"code"` // what it is about; empty for most
	Parts []Part `json:"parts"`
}

// Part is plain text, or with a kind the name of something.
type Part struct {
	Text  string `json:"text"`
	Kind  string `json:"kind,omitempty"`
	Value string `json:"value,omitempty"`
	ID    string `json:"id,omitempty"`
}

// The kinds of parts.
const (
	KindServer        = "server"
	KindStep          = "step"           // Value is the step
	KindDaemonCommand = "daemon_command" // Value is the command's kind
	KindCommandLine   = "command_line"   // Value is the command, as "jobs retry", and ID its first argument
)

// The codes of a job's sentences. That of a summary is why the job waits, or else its state.
const (
	CodeOffline    = "daemon_offline" // one daemon, and when it was last seen
	CodeWaitDetail = "wait_detail"    // what was said when the wait began
	CodeReturnsTo  = "returns_to"     // the state after the wait
	CodeSide       = "side"           // how far one daemon is with a held job
	CodeNothing    = "nothing"        // of a next action: no person is needed
)

// Say is fmt.Sprintf that keeps the arguments apart that are a Part. The format has one verb of one letter for each argument.
func Say(format string, args ...any) (s Sentence) {
	text := ""
	flush := func() {
		if text != "" {
			s.Parts, text = append(s.Parts, Part{Text: text}), ""
		}
	}
	for _, arg := range args {
		at := strings.IndexByte(format, '%')
		if part, ok := arg.(Part); ok {
			text += format[:at]
			flush()
			s.Parts = append(s.Parts, part)
		} else {
			text += fmt.Sprintf(format[:at+2], arg)
		}
		format = format[at+2:]
	}
	text += format
	flush()
	return s
}

// As gives the sentence a code.
func (s Sentence) As(code string) Sentence { return Sentence{Code: code, Parts: s.Parts} }

// Then goes on with another.
func (s Sentence) Then(more Sentence) Sentence {
	return Sentence{Code: s.Code, Parts: slices.Concat(s.Parts, more.Parts)}
}

func (s Sentence) String() string {
	var text strings.Builder
	for _, p := range s.Parts {
		text.WriteString(p.Text)
	}
	return text.String()
}
