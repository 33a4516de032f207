package room

import (
	"regexp"
	"slices"
	"strings"
	"unicode"

	"signalbox/appliance/kit/truncate"
)

// Mentionable are the names that can be mentioned in a room.
type Mentionable struct {
	Agents      []string // names, aliases, and roles that are held
	Users       []string
	VacantRoles []string
}

const maxUnreached = 5

var (
	// An @ in code is usually a decorator, and after a word or a slash it is part of an address.
	codeInMessage = regexp.MustCompile(strings.Join([]string{
		"(?s:````.*?(?:````|$))", "(?s:```.*?(?:```|$))", `(?ms:^ {0,3}~~~[^~\n]*\n.*?(?:^ {0,3}~~~|\z))`, // fenced
		`\n\r?\n(?: {4}|\t)[ \t]*[^-*+\d\s].*(?:\n(?: {4}|\t).*)*`, // indented, unless it is a nested list
		"``.+?``", "`[^`\n]+`",
	}, "|"))
	mentionWord = regexp.MustCompile(`(?:^|[^\w.@/=-])@([\pL\pN_][\pL\pN._-]*)`)
)

// Unreached returns a warning for each mention that reaches nobody. It is advice for the sender and decides no delivery.
func (m Mentionable) Unreached(body string) []string {
	return m.unreached(body, func(word string) string { return "@" + truncate.Excerpt(word, 80) })
}

// UnreachedUnquoted is Unreached for warnings that are stored, and would keep a quote after its message is erased.
func (m Mentionable) UnreachedUnquoted(body string) []string {
	return slices.Compact(m.unreached(body, func(string) string { return "A mention" }))
}

func (m Mentionable) unreached(body string, subject func(word string) string) (warnings []string) {
	known, body := m.spellings(), proseOf(body)
	seen := map[string]bool{}
	for _, at := range mentionWord.FindAllStringSubmatchIndex(body, -1) {
		word := body[at[2]:at[3]]
		mentioned := func(name string) bool { return startsWithName(body[at[2]:], name) }
		if seen[strings.ToLower(word)] {
			continue
		}
		if seen[strings.ToLower(word)] = true; slices.ContainsFunc(known, mentioned) {
			continue
		}
		if len(warnings) == maxUnreached {
			return append(warnings, "More mentions match nobody.")
		}
		warning := subject(word) + " matches nobody in this room."
		if i := slices.IndexFunc(m.VacantRoles, mentioned); i >= 0 {
			warning = "No agent holds the role " + m.VacantRoles[i] + "."
		} else if name := likelyName(word, known); name != "" {
			warning += " Did you mean @" + name + "?"
		}
		warnings = append(warnings, warning)
	}
	return warnings
}

func (m Mentionable) spellings() []string {
	known := slices.Clone(m.Agents)
	for _, user := range append([]string{EveryoneName}, m.Users...) {
		known = append(known, personMentions(user)...)
	}
	return known
}

func proseOf(body string) string { return emphasis.Replace(WithoutCode(body)) }

// WithoutCode replaces the code spans and blocks of a message with spaces.
func WithoutCode(body string) string {
	if !strings.ContainsAny(body, "`~\n") {
		return body
	}
	return codeInMessage.ReplaceAllString(body, " ")
}

var quotedLine = regexp.MustCompile(`(?m)^ {0,3}>.*$`)

// struckText also matches escaped tildes, which is how a bridge delivers them from a client that does not format them.
var struckText = regexp.MustCompile(`(?s)(?:\\?~){2}[^\s~](?:.*?\S)??(?:\\?~){2}`)

// maskCode leaves a mark in place of code, because a space before the closing tildes would undo a strike-through.
func maskCode(body string) string {
	if !strings.ContainsAny(body, "`~\n") {
		return body
	}
	return codeInMessage.ReplaceAllString(body, "`")
}

// wordWithAt is a run of text without spaces that has an @.
var wordWithAt = regexp.MustCompile(`\S*@\S*`)

// addressAt matches an @ inside a word that mentions nobody: as in root@host, or in the package name @scope/cli.
var addressAt = regexp.MustCompile(`[A-Za-z0-9]@|@[\w.-]+/\w`)

// withoutAddresses removes each @ that is part of an address, a URL or a package name.
func withoutAddresses(body string) string {
	dropAt := func(text string) string { return strings.ReplaceAll(text, "@", " ") }
	return wordWithAt.ReplaceAllStringFunc(body, func(word string) string {
		beforeAt, _, _ := strings.Cut(word, "@")
		if strings.Contains(beforeAt, "/") {
			return dropAt(word)
		}
		return addressAt.ReplaceAllStringFunc(word, dropAt)
	})
}

// OwnWords is a message without its code, block quotes and strike-through, and without the @ of addresses.
func OwnWords(body string) string {
	prose := struckText.ReplaceAllString(quotedLine.ReplaceAllString(maskCode(body), " "), " ")
	if !strings.Contains(prose, "@") {
		return prose
	}
	return withoutAddresses(prose)
}

// StrikesOut reports whether a message has a mention of the member in strike-through and none in its own words, or has nothing but
// mentions outside strike-through. That takes an order back, also where the member needs no mention. The role is as in Addressed.
func StrikesOut(body string, member *Member, role string) bool {
	if !strings.Contains(body, "~") {
		return false
	}
	mentions := func(text string) bool { return Addressed(ChannelPublic, ReadMentions(text), member, role) }
	masked := maskCode(body)
	struck := strings.Join(struckText.FindAllString(masked, -1), " ")
	rest := mentionWord.ReplaceAllString(struckText.ReplaceAllString(masked, " "), " ")
	isContent := func(c rune) bool { return !unicode.IsSpace(c) && !unicode.IsPunct(c) }
	if struck != "" && !strings.ContainsFunc(rest, isContent) {
		return true
	}
	return mentions(struck) && !mentions(OwnWords(body))
}

// likelyName finds the name that the word is without its closing punctuation, or else with one typo corrected.
func likelyName(word string, names []string) (likely string) {
	word = strings.ToLower(strings.TrimRight(word, "._-"))
	for _, name := range names {
		if strings.EqualFold(word, name) {
			return name
		}
		if likely == "" && len(word) > 2 && oneTypoApart(word, strings.ToLower(name)) {
			likely = name
		}
	}
	return likely
}

// oneTypoApart allows one byte that is missing, extra or wrong, or two that are swapped.
func oneTypoApart(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return len(a) <= 1 && len(b) <= 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}
