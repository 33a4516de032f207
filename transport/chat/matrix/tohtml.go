package matrix

import (
	"bytes"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	goldhtml "github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"

	"signalbox/appliance/kit/truncate"
	"signalbox/appliance/room/bridge/chat"
)

const (
	maxText    = 24_000 // bytes; an event has the text twice
	maxContent = 54_000 // leaves room within 64 KiB for an edit's fallback and the server's fields
	cutNotice  = "(Cut here. The whole message is in Signalbox.)"
	permalink  = "https://matrix.to/#/"
)

var (
	webAddress  = regexp.MustCompile(`(?i)^https?://[^\s/]`)
	roomMention = regexp.MustCompile(`(?i)@(room\b)`)
	nameGoesOn  = regexp.MustCompile(`^[.-]?[\pL\pN_]`)
)

// textContent is of type m.text unless it is to be quiet, because phones stay silent for an m.notice.
func textContent(m chat.Outgoing) content {
	c := content{MsgType: "m.text", Format: htmlFormat}
	if m.Quiet {
		c.MsgType = "m.notice"
	}
	for _, mention := range m.Mentions {
		if !slices.Contains(c.Mentions.UserIDs, mention.UserID) {
			c.Mentions.UserIDs = append(c.Mentions.UserIDs, mention.UserID)
		}
	}
	for limit := maxText; ; limit = limit * 2 / 3 {
		c.Body = truncate.Bytes(m.Text, limit)
		c.HTML = toHTML(c.Body, m.Mentions)
		if len(m.Text) > limit {
			c.Body += "\n\n" + cutNotice
			c.HTML += "<p>" + cutNotice + "</p>"
		}
		c.sign(m.SenderName)
		// Servers before Matrix 1.7 ignore m.mentions, and search the body.
		c.Body = roomMention.ReplaceAllString(c.Body, "@\u2060$1")
		if len(encode(c)) <= maxContent || limit == 0 {
			return c
		}
	}
}

// sign names the sender, since one account speaks for all.
func (c *content) sign(name string) {
	if name == "" {
		return
	}
	rest, inParagraph := strings.CutPrefix(c.HTML, "<p>")
	if !inParagraph {
		rest = "</p>" + rest
	}
	c.Body = name + ": " + c.Body
	c.HTML = "<p><strong>" + html.EscapeString(name) + "</strong>: " + rest
}

// toHTML knows no HTML and no definitions of links, so that both stay text, as in the console.
func toHTML(markdown string, mentions []chat.Mention) string {
	at := util.Prioritized
	converter := goldmark.New(
		goldmark.WithParser(parser.NewParser(
			parser.WithBlockParsers(at(parser.NewListParser(), 300), at(parser.NewListItemParser(), 400), at(parser.NewCodeBlockParser(), 500),
				at(parser.NewATXHeadingParser(), 600), at(parser.NewFencedCodeBlockParser(), 700), at(parser.NewBlockquoteParser(), 800),
				at(parser.NewParagraphParser(), 1000)),
			parser.WithInlineParsers(at(parser.NewCodeSpanParser(), 100), at(webLinks{parser.NewLinkParser()}, 200),
				at(webLinks{parser.NewAutoLinkParser()}, 300), at(pills(mentions), 400), at(parser.NewEmphasisParser(), 500)),
			parser.WithParagraphTransformers(at(tablesAsCode{}, 200)))),
		goldmark.WithExtensions(extension.Strikethrough, extension.Linkify),
		goldmark.WithRendererOptions(goldhtml.WithHardWraps()))
	var out strings.Builder
	_ = converter.Convert([]byte(markdown+"\n"), &out) // writes to memory cannot fail
	return strings.ReplaceAll(strings.TrimSpace(out.String()), "<br>\n", "<br>")
}

// webLinks turns pictures into links, as clients show only uploaded ones. A link that leads elsewhere than the web stays as typed.
type webLinks struct{ parser.InlineParser }

func (w webLinks) Parse(parent ast.Node, block text.Reader, pc parser.Context) ast.Node {
	found := w.InlineParser.Parse(parent, block, pc)
	link := ast.NewLink()
	switch it := found.(type) {
	case *ast.Link:
		link.Destination = it.Destination
	case *ast.Image:
		link.Destination = it.Destination
	case *ast.AutoLink:
		if !webAddress.Match(it.URL(block.Source())) {
			return nil
		}
		return found
	default:
		return found
	}
	if !webAddress.Match(link.Destination) || !found.HasChildren() {
		_, next := block.Position()
		return literal(block.Source()[found.Pos():next.Start])
	}
	for found.HasChildren() {
		link.AppendChild(link, found.FirstChild())
	}
	return link
}

func (w webLinks) CloseBlock(parent ast.Node, block text.Reader, pc parser.Context) {
	if closer, ok := w.InlineParser.(parser.CloseBlocker); ok {
		closer.CloseBlock(parent, block, pc)
	}
}

func literal(typed []byte) ast.Node {
	s := ast.NewString(typed)
	s.SetRaw(true)
	return s
}

// pills turns mentions into the links that clients show with a name and a picture.
type pills []chat.Mention

func (pills) Trigger() []byte { return []byte{'@'} }

func (p pills) Parse(_ ast.Node, block text.Reader, _ parser.Context) ast.Node {
	line, _ := block.PeekLine()
	var longest chat.Mention
	for _, m := range p {
		rest, ok := bytes.CutPrefix(line, []byte(m.Text))
		if ok && !nameGoesOn.Match(rest) && len(m.Text) > len(longest.Text) {
			longest = m
		}
	}
	if longest.Text == "" || isAlphanumeric(block.PrecendingCharacter()) {
		return nil
	}
	block.Advance(len(longest.Text))
	link := ast.NewLink()
	link.Destination = []byte(permalink + url.PathEscape(longest.UserID))
	link.AppendChild(link, literal([]byte(longest.Text)))
	return link
}

func isAlphanumeric(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

// tablesAsCode keeps rows and columns readable in clients that drop the tags of a table.
type tablesAsCode struct{}

var delimiterRow = regexp.MustCompile(`(?m)^[ :|-]*-[ :]*\|[ :|-]*$`)

func (tablesAsCode) Transform(paragraph *ast.Paragraph, reader text.Reader, _ parser.Context) {
	if delimiterRow.Match(paragraph.Lines().Value(reader.Source())) {
		code := ast.NewCodeBlock()
		code.SetLines(paragraph.Lines())
		paragraph.Parent().ReplaceChild(paragraph.Parent(), paragraph, code)
	}
}
