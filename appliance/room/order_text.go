package room

import (
	"regexp"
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

// Directive is a text that begins by turning to an agent, as in "@deployer deploy 2.4".
type Directive struct {
	Text      string // after the mentions
	IsHandOff bool   // it begins with HandOffCommand
}

// Verb finds the usage that the directive fits. It returns its first word as declared, and the rest of the text.
func (d Directive) Verb(usages []string) (verb, args string) {
	word, args := cutWord(d.Text)
	word = strings.Trim(Unescape(word), "*"+punctuation)
	for _, usage := range usages {
		verb, parameters := cutWord(usage)
		if strings.EqualFold(verb, word) && takes(parameters, len(strings.Fields(args))) {
			return verb, args
		}
	}
	return "", ""
}

// takes reports whether the parameters of a usage allow so many words. One in brackets is optional, and three dots allow more.
func takes(parameters string, words int) bool {
	required := len(strings.Fields(optionalParameter.ReplaceAllString(parameters, " ")))
	return words >= required && (words <= len(strings.Fields(parameters)) || strings.Contains(parameters, "..."))
}

var optionalParameter = regexp.MustCompile(`\[[^\]]*\]|\.\.\.`)

// ReadDirective finds a message's directive to the member: a hand-off on any line, or else the whole text. If that does not begin
// with the mention, as in a direct chat, it is returned with false. The role is as in Addressed.
func ReadDirective(body string, m *Member, role string) (d Directive, found bool) {
	withoutBlocks := codeInMessage.ReplaceAllStringFunc(body, func(code string) string {
		if strings.Contains(code, "\n") {
			return "\n"
		}
		return code
	})
	for line := range strings.Lines(withoutBlocks) {
		if d, found = readOpening(line, m, role); found && d.IsHandOff {
			return d, true
		}
	}
	if d, found = readOpening(body, m, role); !found {
		d = Directive{Text: strings.TrimSpace(body)}
	}
	return d, found
}

// WithPlainAt replaces the full-width @ of Chinese and Japanese keyboards.
func WithPlainAt(text string) string { return strings.ReplaceAll(text, "＠", "@") }

func readOpening(text string, m *Member, role string) (d Directive, isForMember bool) {
	d.Text = strings.TrimSpace(text)
	if word, rest := cutWord(text); strings.EqualFold(word, HandOffCommand) {
		d = Directive{Text: rest, IsHandOff: true}
	}
	for {
		word, rest := cutWord(d.Text)
		word = WithPlainAt(word)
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
