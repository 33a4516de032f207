// Package term lets the console and the command line present the server's sentences without depending on their wording.
//
// A [Sentence] gets its code and parts where it is made. Text that must travel as a plain string carries the markup of markup.go.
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
	KindAge           = "age"            // Value is the time since an event, as "3m2s"
	KindSince         = "since"          // Value is how long a state has lasted
	KindAside         = "aside"          // a detail that a short form omits
)

// The codes of a job's sentences. That of a summary is why the job waits, or else its state.
const (
	CodeOffline    = "daemon_offline" // one daemon, and when it was last seen
	CodeWaitDetail = "wait_detail"    // what was said when the wait began
	CodeReturnsTo  = "returns_to"     // the state after the wait
	CodeSide       = "side"           // how far one daemon is with a held job
	CodeNothing    = "nothing"        // of a next action: no person is needed
)

// The codes of what happens next to a command or a scheduled run, besides CodeNothing. A sentence that only repeats the next
// step has the same code.
const (
	CodeTimeout     = "timeout"
	CodeOverdue     = "overdue"      // the deadline has passed
	CodeBulkTimeout = "bulk_timeout" // unless a child ends first
	CodeExpiry      = "expiry"
)

// The codes of a schedule's sentences.
const (
	CodePastRuns = "past_runs"
	CodeNextRuns = "next_runs" // how an ambiguous expression is read, with the resulting runs
)

// The codes of the warnings of a preview that pages treat specially.
const (
	CodeByDigests = "by_digests"
	CodeLeftOut   = "left_out"
	CodeGroup     = "shares_files"
)

// Plain is a sentence without marked parts.
func Plain(text string) Sentence { return Sentence{Parts: []Part{{Text: text}}} }

// Aside marks text that [Sentence.Brief] omits.
func Aside(text string) Part { return Part{Text: text, Kind: KindAside} }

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

// Brief returns the text without its asides.
func (s Sentence) Brief() string {
	s.Parts = slices.DeleteFunc(slices.Clone(s.Parts), func(p Part) bool { return p.Kind == KindAside })
	return s.String()
}

// Sentences is an explanation, or a list of notes or warnings.
type Sentences []Sentence

// Add appends sentences that have no code.
func (l *Sentences) Add(texts ...string) {
	for _, text := range texts {
		l.AddAs("", text)
	}
}

// AddAs appends a sentence with a code.
func (l *Sentences) AddAs(code, text string) { *l = append(*l, Plain(text).As(code)) }

// Addf appends a formatted sentence with a code.
func (l *Sentences) Addf(code, format string, args ...any) {
	l.AddAs(code, fmt.Sprintf(format, args...))
}

// Texts returns the text of each sentence; never nil.
func (l Sentences) Texts() []string { return l.each(Sentence.String) }

// Codes returns the code of each sentence; never nil.
func (l Sentences) Codes() []string { return l.each(func(s Sentence) string { return s.Code }) }

// PadCodes returns one code for each text: "" where none was stored.
func PadCodes(codes, texts []string) []string {
	padded := make([]string, len(texts))
	copy(padded, codes)
	return padded
}

func (l Sentences) each(get func(Sentence) string) []string {
	out := make([]string, len(l))
	for i, s := range l {
		out[i] = get(s)
	}
	return out
}
