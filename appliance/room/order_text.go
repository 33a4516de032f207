package room

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"signalbox/appliance/kit/fault"
)

// HandOffCommand begins a line by which an agent gives a script an order.
const HandOffCommand = "!order"

// Bounds of what a script declares.
const (
	maxVerbs     = 50
	maxVerbBytes = 200
)

// Directive is a line that begins by turning to an agent, as in "@deployer deploy 2.4".
type Directive struct {
	Text      string // after the mentions
	IsHandOff bool   // it begins with HandOffCommand
}

// Verb finds the usage whose first word the directive begins with. It returns that word as declared, and the rest of the line.
func (d Directive) Verb(usages []string) (verb, args string) {
	word, args := cutWord(d.Text)
	word = strings.Trim(Unescape(word), "*"+punctuation)
	for _, usage := range usages {
		if verb, _ = cutWord(usage); strings.EqualFold(verb, word) {
			return verb, args
		}
	}
	return "", ""
}

// ReadDirective finds a message's directive to the member, preferring a hand-off. If there is none, as in a direct chat, it returns
// the first line and false. The role is as in Addressed.
func ReadDirective(body string, m *Member, role string) (d Directive, found bool) {
	withoutBlocks := codeInMessage.ReplaceAllStringFunc(body, func(code string) string {
		if strings.Contains(code, "\n") {
			return "\n"
		}
		return code
	})
	for line := range strings.Lines(withoutBlocks) {
		next, isForMember := readDirectiveLine(line, m, role)
		if isForMember && (!found || next.IsHandOff && !d.IsHandOff) {
			d, found = next, true
		}
	}
	if !found {
		d.Text, _, _ = strings.Cut(strings.TrimSpace(body), "\n")
	}
	return d, found
}

func readDirectiveLine(line string, m *Member, role string) (d Directive, isForMember bool) {
	d.Text = strings.TrimSpace(line)
	if word, rest := cutWord(line); strings.EqualFold(word, HandOffCommand) {
		d = Directive{Text: rest, IsHandOff: true}
	}
	for {
		word, rest := cutWord(d.Text)
		if !strings.HasPrefix(strings.TrimLeft(word, "*"), "@") {
			return d, isForMember
		}
		isForMember = isForMember || ReadMentions(word).Calls(m, role)
		d.Text = rest
	}
}

// CheckVerbs checks the usages that a script declares, such as "deploy VERSION".
func CheckVerbs(field string, usages []string) error {
	if len(usages) > maxVerbs {
		return fault.Field(field, "must be at most %d", maxVerbs)
	}
	for _, usage := range usages {
		verb, _ := cutWord(usage)
		first, _ := utf8.DecodeRuneInString(verb)
		switch {
		case len(usage) > maxVerbBytes || !utf8.ValidString(usage) || strings.ContainsFunc(usage, unicode.IsControl) || strings.Contains(usage, "`"):
			return fault.Field(field, "must be one line of at most %d bytes, without backticks", maxVerbBytes)
		case !unicode.IsLetter(first) || strings.ContainsAny(verb, "*"+punctuation):
			return fault.Field(field, "must begin with one word, as in \"deploy VERSION\"; give each verb by itself")
		}
	}
	return nil
}

// Calls reports whether the member is mentioned. Unlike in the protocol (rooms D.8), the mention may end a sentence.
func (m Mentioned) Calls(member *Member, role string) bool {
	return slices.ContainsFunc(InSentence(member.Agent.Name), m.Name) || slices.ContainsFunc(InSentence(member.Alias), m.Alias) ||
		slices.ContainsFunc(InSentence(role), m.Name)
}

// InSentence returns the spellings of a name that Calls accepts.
func InSentence(name string) []string {
	if name == "" {
		return nil
	}
	return []string{name, name + ".", name + "..."}
}
