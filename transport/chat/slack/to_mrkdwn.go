package slack

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode"
	"unicode/utf8"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	gfm "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"

	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room/bridge/chat"
)

const (
	// maxText is in bytes. Slack splits a longer post, and refuses a longer edit.
	maxText   = 4000
	cutNotice = "\n_… cut; the whole message is in Signalbox_"
	fence     = "```"
	zeroWidth = "\u200b"
)

var (
	// escape leaves no way to write a mention, since all of them are in angle brackets.
	escape     = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace
	userID     = regexp.MustCompile(`^[UW][A-Z0-9]+$`)
	linkTarget = regexp.MustCompile(`^(?i:https?://|mailto:)\S+$`)
	// bareURL also matches an IP address or a host without a domain, which the console's address may be.
	bareURL = regexp.MustCompile("^https?://[^\\s<>`\"]+")
)

// markdown knows no HTML and no definitions of links, so that both stay text, as in the console.
var markdown = sync.OnceValue(func() parser.Parser {
	at := util.Prioritized
	return parser.NewParser(
		parser.WithBlockParsers(at(parser.NewListParser(), 1), at(parser.NewListItemParser(), 2), at(parser.NewCodeBlockParser(), 3),
			at(parser.NewATXHeadingParser(), 4), at(parser.NewFencedCodeBlockParser(), 5), at(parser.NewBlockquoteParser(), 6),
			at(parser.NewParagraphParser(), 7)),
		parser.WithInlineParsers(at(parser.NewCodeSpanParser(), 1), at(parser.NewLinkParser(), 2), at(parser.NewAutoLinkParser(), 3),
			at(parser.NewEmphasisParser(), 4), at(extension.NewStrikethroughParser(), 5),
			at(extension.NewLinkifyParser(extension.WithLinkifyURLRegexp(bareURL)), 6)),
		parser.WithParagraphTransformers(at(extension.NewTableParagraphTransformer(), 1)))
})

// toMrkdwn converts Markdown. It cuts the source rather than the result, so that no link or code block is left open.
func toMrkdwn(source string, mentions []chat.Mention) string {
	render := func(part string) string {
		w := mrkdwnWriter{source: []byte(part), mentions: mentions}
		return cmp.Or(w.blocks(markdown().Parse(text.NewReader(w.source)), "\n\n"), escape(part))
	}
	source = strings.TrimRight(strings.ToValidUTF8(source, "\ufffd"), "\n")
	if len(source) <= maxText {
		whole := render(source)
		if len(whole) <= maxText {
			return whole
		}
	}
	// A closing link, such as a proposal's, survives the cut.
	ending := cutNotice
	lastLine := source[strings.LastIndexByte(source, '\n')+1:]
	if len(lastLine) < maxText/12 && strings.Contains(lastLine, "://") {
		ending += "\n" + render(lastLine)
	}
	for size := maxText - len(ending); size > 0; size = size * 7 / 8 {
		cut := render(truncate.Bytes(source, size)) + ending
		if len(cut) <= maxText {
			return cut
		}
	}
	return cutNotice
}

type mrkdwnWriter struct {
	source   []byte
	mentions []chat.Mention
	bold     bool // inside bold text, which cannot be nested
	label    bool // inside a link, which can hold no other link or mention
}

func (w mrkdwnWriter) blocks(parent ast.Node, separator string) string {
	var parts []string
	for n := parent.FirstChild(); n != nil; n = n.NextSibling() {
		parts = append(parts, w.block(n, len(parts)))
	}
	return strings.Join(parts, separator)
}

func (w mrkdwnWriter) block(n ast.Node, index int) string {
	switch n.(type) {
	case *ast.Heading:
		return w.strong(n)
	case *ast.CodeBlock, *ast.FencedCodeBlock:
		code := strings.TrimSuffix(string(n.Lines().Value(w.source)), "\n")
		return fence + "\n" + strings.ReplaceAll(escape(code), "``", "`"+zeroWidth+"`") + "\n" + fence
	case *ast.Blockquote:
		return "> " + strings.ReplaceAll(w.blocks(n, "\n"), "\n", "\n> ")
	case *ast.List, *gfm.Table:
		return w.blocks(n, "\n")
	case *gfm.TableHeader, *gfm.TableRow:
		return w.blocks(n, " | ")
	case *ast.ListItem:
		marker := "• "
		if list, ok := n.Parent().(*ast.List); ok && list.IsOrdered() {
			marker = strconv.Itoa(list.Start+index) + ". "
		}
		return marker + strings.ReplaceAll(w.blocks(n, "\n"), "\n", "\n    ")
	}
	return w.inlines(n)
}

func (w mrkdwnWriter) inlines(parent ast.Node) string {
	var out strings.Builder
	var plain []byte // the parser splits text, also within a name
	for n := parent.FirstChild(); n != nil; n = n.NextSibling() {
		t, ok := n.(*ast.Text)
		if !ok {
			out.WriteString(w.text(resolve(plain)) + w.inline(n))
			plain = nil
			continue
		}
		plain = append(plain, t.Value(w.source)...)
		if t.SoftLineBreak() || t.HardLineBreak() {
			plain = append(plain, '\n')
		}
	}
	return out.String() + w.text(resolve(plain))
}

func resolve(source []byte) string {
	return string(util.UnescapePunctuations(util.ResolveEntityNames(util.ResolveNumericReferences(source))))
}

func (w mrkdwnWriter) inline(node ast.Node) string {
	switch n := node.(type) {
	case *ast.Emphasis:
		if n.Level == 2 {
			return w.strong(n)
		}
		return "_" + w.inlines(n) + "_"
	case *gfm.Strikethrough:
		return "~" + w.inlines(n) + "~"
	case *ast.CodeSpan:
		var code []byte
		for child := n.FirstChild(); child != nil; child = child.NextSibling() {
			if t, ok := child.(*ast.Text); ok {
				code = append(code, t.Value(w.source)...)
			}
		}
		return "`" + strings.ReplaceAll(escape(string(code)), "\n", " ") + "`"
	case *ast.AutoLink:
		return w.link(string(n.Label(w.source)), n)
	case *ast.Link:
		return w.link(resolve(n.Destination), n)
	case *ast.Image:
		return w.link(resolve(n.Destination), n)
	}
	return w.inlines(node)
}

func (w mrkdwnWriter) strong(n ast.Node) string {
	if w.bold {
		return w.inlines(n)
	}
	w.bold = true
	return "*" + w.inlines(n) + "*"
}

func (w mrkdwnWriter) link(target string, n ast.Node) string {
	linkable := !w.label && linkTarget.MatchString(target)
	w.label = true
	label := strings.ReplaceAll(w.inlines(n), "\n", " ")
	address := strings.ReplaceAll(escape(target), "|", "%7C")
	switch {
	case linkable && label == "":
		return "<" + address + ">"
	case linkable:
		return "<" + address + "|" + label + ">"
	case label == "":
		return escape(target)
	}
	return label + " (" + escape(target) + ")"
}

// text escapes plain text, and links the allowed mentions in it.
func (w mrkdwnWriter) text(s string) string {
	var out strings.Builder
	for i := 0; i < len(s); {
		m := w.mentionAt(s, i)
		if m.Text == "" {
			out.WriteString(escape(s[i : i+1]))
			i++
			continue
		}
		out.WriteString("<@" + m.UserID + ">")
		i += len(m.Text)
	}
	return out.String()
}

// mentionAt returns the longest mention that is a whole name at s[i:].
func (w mrkdwnWriter) mentionAt(s string, i int) (found chat.Mention) {
	if w.label || endsInWord(s[:i]) {
		return found
	}
	for _, m := range w.mentions {
		rest, ok := strings.CutPrefix(s[i:], m.Text)
		if ok && len(m.Text) > len(found.Text) && !startsWithWord(strings.TrimLeft(rest, "-_.")) && userID.MatchString(m.UserID) {
			found = m
		}
	}
	return found
}

func startsWithWord(s string) bool {
	r, _ := utf8.DecodeRuneInString(s)
	return unicode.In(r, unicode.Letter, unicode.Digit)
}

func endsInWord(s string) bool {
	r, _ := utf8.DecodeLastRuneInString(s)
	return unicode.In(r, unicode.Letter, unicode.Digit)
}
