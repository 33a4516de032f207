package slack

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/yuin/goldmark/util"

	"signalbox/appliance/room/bridge/chat"
)

var (
	unescape      = strings.NewReplacer("&amp;", "&", "&lt;", "<", "&gt;", ">").Replace
	escapeLiteral = strings.NewReplacer(`\`, `\\`, "`", "\\`").Replace
	escapeLabel   = strings.NewReplacer(`\`, `\\`, "`", "\\`", "[", `\[`, "]", `\]`).Replace
	escapeAddress = strings.NewReplacer("(", "%28", ")", "%29").Replace
	// plainName keeps a display name from adding markup or a second mention to somebody else's message.
	plainName = strings.NewReplacer("@", "", "`", "", "*", "", "[", "", "]", "", "<", "", "\n", " ").Replace

	reference = regexp.MustCompile(`<[^<>\n]+>`)
	// opaque matches what no emphasis can start or end in.
	opaque = regexp.MustCompile("^(?:<[^<>]+>|`[^`]+`)")
	// swallowed matches what Markdown takes for an escape or for code, even in an address.
	swallowed   = regexp.MustCompile("\\\\+(?:[[:punct:]]|$)|`")
	backtickRun = regexp.MustCompile("`+")
	bullet      = regexp.MustCompile(`^( *)[•◦▪]\x{fe0e}? `)
	heading     = regexp.MustCompile(`^#{1,6} `)
	emphasis    = map[byte]string{'*': "**", '_': "_", '~': "~~"}
)

// toMarkdown converts Slack's mrkdwn, and lists the mentions outside code.
func toMarkdown(source string, user func(id string) chat.User) (string, []chat.Mention) {
	w := markdownWriter{user: user, backticksPair: len(backtickRun.FindAllString(source, 2)) > 1}
	var blocks []string
	for source != "" {
		before, rest, _ := strings.Cut(source, fence)
		code, after, closed := strings.Cut(rest, fence)
		if !closed {
			before = source
		}
		if strings.TrimSpace(before) != "" {
			blocks = append(blocks, w.lines(strings.Trim(before, " \n")))
		}
		if closed {
			blocks = append(blocks, fence, w.code(strings.Trim(code, "\n")), fence)
		}
		source = after
	}
	return strings.Join(blocks, "\n"), w.mentions
}

type markdownWriter struct {
	user     func(id string) chat.User
	mentions []chat.Mention
	// backticksPair: in Markdown, one that opens no code in Slack could, since code may span lines there.
	backticksPair bool
}

func (w *markdownWriter) lines(source string) string {
	var lines []string
	wasQuote := false
	for line := range strings.SplitSeq(source, "\n") {
		isQuote := strings.HasPrefix(line, "&gt;")
		if wasQuote && !isQuote && line != "" {
			lines = append(lines, "") // Markdown would continue the quote
		}
		wasQuote = isQuote
		line = unescape(w.inline(bullet.ReplaceAllString(line, "$1- ")))
		lines = append(lines, heading.ReplaceAllString(line, `\$0`))
	}
	return strings.Join(lines, "\n")
}

// code restores what was typed: Slack links addresses in code too.
func (w *markdownWriter) code(source string) string {
	return unescape(reference.ReplaceAllStringFunc(source, w.label))
}

// inline converts a line, but leaves Slack's three entities as they are.
func (w *markdownWriter) inline(s string) string {
	var out strings.Builder
	for i := 0; i < len(s); i++ {
		span := opaqueAt(s, i)
		end := emphasisEnd(s, i)
		switch {
		case span != "" && s[i] == '`':
			out.WriteString(reference.ReplaceAllStringFunc(span, w.label))
			i += len(span) - 1
		case span != "":
			out.WriteString(w.reference(span))
			i += len(span) - 1
		case end > 0:
			out.WriteString(emphasis[s[i]] + w.inline(s[i+1:end]))
			if s[end-1] == '\\' { // it would escape the closing marker
				out.WriteByte('\\')
			}
			out.WriteString(emphasis[s[i]])
			i = end
		case needsBackslash(s, i), s[i] == '`' && w.backticksPair:
			out.WriteString(`\` + s[i:i+1])
		default:
			out.WriteByte(s[i])
		}
	}
	return out.String()
}

func opaqueAt(s string, i int) string {
	if s[i] != '<' && s[i] != '`' {
		return ""
	}
	return opaque.FindString(s[i:])
}

// emphasisEnd returns the index of the marker that closes the one at s[i], or 0.
func emphasisEnd(s string, i int) int {
	marker := s[i]
	if emphasis[marker] == "" || endsInWord(s[:i]) || i+1 == len(s) || s[i+1] == ' ' || i > 0 && s[i-1] == marker {
		return 0
	}
	for j := i + 1; j < len(s); j += max(1, len(opaqueAt(s, j))) {
		if s[j] != marker || endsInWord(s[:j]) && startsWithWord(s[j+1:]) {
			continue
		}
		if j == i+1 || s[j-1] == ' ' || startsWithWord(s[j+1:]) {
			return 0
		}
		return j
	}
	return 0
}

// needsBackslash reports whether Markdown would swallow s[i], which Slack shows. Agents read the source, so it escapes little.
func needsBackslash(s string, i int) bool {
	rest := s[i+1:]
	if rest == "" || rest[0] == ' ' {
		return false
	}
	switch s[i] {
	case '\\':
		return util.IsPunct(rest[0])
	case '*':
		return strings.Contains(rest, "*")
	case '_':
		return !endsInWord(strings.TrimSuffix(s[:i], "_")) && strings.Contains(rest, "__")
	}
	return false
}

// label returns what Slack shows for a reference in angle brackets.
func (w *markdownWriter) label(span string) string {
	target, label, _ := strings.Cut(span[1:len(span)-1], "|")
	switch {
	case isMention(target):
		return "@" + escape(plainName(w.user(target[1:]).Name))
	case strings.HasPrefix(target, "#"):
		return "#" + cmp.Or(label, target[1:])
	case strings.HasPrefix(target, "!"):
		return cmp.Or(label, "@"+target[1:])
	}
	return cmp.Or(label, target)
}

func isMention(target string) bool {
	return strings.HasPrefix(target, "@") && userID.MatchString(target[1:])
}

func (w *markdownWriter) reference(span string) string {
	target, _, _ := strings.Cut(span[1:len(span)-1], "|")
	label := w.label(span)
	if isMention(target) {
		m := chat.Mention{Text: unescape(label), UserID: target[1:]}
		if !slices.Contains(w.mentions, m) {
			w.mentions = append(w.mentions, m)
		}
		return label
	}
	// Slack makes links of much that was typed as text, such as tasks.py.
	typed := target == label || target == "http://"+label || target == "mailto:"+label
	if typed || !linkTarget.MatchString(target) {
		return swallowed.ReplaceAllStringFunc(label, escapeLiteral)
	}
	return "[" + escapeLabel(label) + "](" + escapeAddress(target) + ")"
}
