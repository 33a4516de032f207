package matrix

import (
	"cmp"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"golang.org/x/net/html"

	"signalbox/appliance/room/bridge/chat"
)

// maxDepth bounds the prefixes that nested quotations and lists put before each line.
const maxDepth = 16

var (
	userIDSyntax = regexp.MustCompile(`^@[^\s:]+:\S+$`)
	markup       = regexp.MustCompile("(?m)https?://[^\\s<>`\\]\\\\]+|_+|[*~`\\\\]|\\]\\(|&#?\\w+;|^ *(?:>|#{1,6}(?: |$)|[+-]$)")
	spaces       = regexp.MustCompile(`[ \t\r\n]+`)
	backticks    = regexp.MustCompile("`+")
	language     = regexp.MustCompile(`^language-([\w+#.-]+)$`)
	linkEscaper  = strings.NewReplacer(" ", "%20", "(", "%28", ")", "%29", `\`, "%5C", "\n", "")
)

// fromPlain writes Markdown that shows the text as it is.
func fromPlain(text string) string { return escape(strings.TrimSpace(text), true) }

// escape adds as few backslashes as it can, because agents and commands read the source. In a whole message, a delimiter
// without a partner needs none.
func escape(text string, whole bool) string {
	var out strings.Builder
	end := 0
	for _, at := range markup.FindAllStringIndex(text, -1) {
		found := strings.TrimLeft(text[at[0]:at[1]], " ")
		out.WriteString(text[end : at[1]-len(found)])
		end = at[1]
		before, _ := utf8.DecodeLastRuneInString(text[:at[0]])
		after, _ := utf8.DecodeRuneInString(text[end:])
		first := found[:1]
		switch {
		case first == "h": // an address, up to any backslash
		case first == `\` && isAlphanumeric(after):
		case first == "_" && isAlphanumeric(before) && isAlphanumeric(after):
		case first == "*" && before == ' ' && after == ' ':
		case whole && at[0] > 0 && strings.Contains("*_~`", first) && strings.Index(text, first) == strings.LastIndex(text, first):
		default:
			found = strings.ReplaceAll(found, first, `\`+first)
		}
		out.WriteString(found)
	}
	return out.String() + text[end:]
}

// fromHTML returns "" if it finds no text.
func fromHTML(source string) (string, []chat.Mention) {
	doc, err := html.Parse(strings.NewReader(source))
	if err != nil {
		return "", nil
	}
	var c converter
	text := strings.TrimSpace(c.children(doc))
	return text, c.mentions
}

type converter struct {
	mentions []chat.Mention
	depth    int
}

func (c *converter) children(parent *html.Node) string {
	if c.depth == maxDepth {
		return escape(textOf(parent), false)
	}
	c.depth++
	defer func() { c.depth-- }()
	var out strings.Builder
	afterBlock := false
	for n := range parent.ChildNodes() {
		text, isBlock := c.node(n)
		if n.Type == html.TextNode && (afterBlock || strings.HasSuffix(out.String(), "\n")) {
			text = strings.TrimLeft(text, " ")
		}
		if text == "" {
			continue
		}
		if (isBlock || afterBlock) && out.Len() > 0 {
			out.WriteString("\n\n")
		}
		out.WriteString(text)
		afterBlock = isBlock
	}
	return out.String()
}

func (c *converter) trimmed(n *html.Node) string { return strings.TrimSpace(c.children(n)) }

func (c *converter) node(n *html.Node) (text string, isBlock bool) {
	if n.Type == html.TextNode {
		return escape(spaces.ReplaceAllString(n.Data, " "), false), false
	}
	if n.Type != html.ElementNode {
		return "", false
	}
	switch n.Data {
	case "mx-reply", "head", "script", "style":
		return "", false
	case "br":
		return "\n", false
	case "b", "strong":
		return emphasize(c.children(n), "**"), false
	case "i", "em":
		return emphasize(c.children(n), "*"), false
	case "s", "del", "strike":
		return emphasize(c.children(n), "~~"), false
	case "code":
		return codeSpan(textOf(n)), false
	case "a":
		return c.link(n), false
	case "img":
		return escape(attribute(n, "alt"), false), false
	case "p", "div", "summary":
		return c.trimmed(n), true
	case "h1", "h2", "h3", "h4", "h5", "h6":
		return strings.Repeat("#", int(n.Data[1]-'0')) + " " + c.trimmed(n), true
	case "blockquote":
		return "> " + strings.ReplaceAll(c.trimmed(n), "\n", "\n> "), true
	case "hr":
		return "---", true
	case "pre":
		return codeBlock(n), true
	case "ul", "ol":
		return c.list(n), true
	case "table":
		return c.table(n), true
	}
	return c.children(n), false
}

// emphasize keeps spaces outside the delimiters, where Markdown needs them.
func emphasize(text, delimiter string) string {
	core := strings.TrimSpace(text)
	if core == "" {
		return text
	}
	return strings.Replace(text, core, delimiter+core+delimiter, 1)
}

func fenceFor(code string, length int) string {
	for _, run := range backticks.FindAllString(code, -1) {
		length = max(length, len(run)+1)
	}
	return strings.Repeat("`", length)
}

func codeSpan(code string) string {
	if code == "" {
		return ""
	}
	fence := fenceFor(code, 1)
	if len(fence) > 1 {
		code = " " + code + " "
	}
	return fence + strings.ReplaceAll(code, "\n", " ") + fence
}

func codeBlock(pre *html.Node) string {
	code := strings.TrimSuffix(textOf(pre), "\n")
	fence := fenceFor(code, 3)
	class := language.FindString(attribute(cmp.Or(pre.FirstChild, pre), "class"))
	return fence + strings.TrimPrefix(class, "language-") + "\n" + code + "\n" + fence
}

func (c *converter) link(n *html.Node) string {
	address := attribute(n, "href")
	label := strings.TrimSpace(spaces.ReplaceAllString(textOf(n), " "))
	target, _, _ := strings.Cut(strings.TrimPrefix(address, permalink), "?")
	userID, _ := url.PathUnescape(target)
	switch {
	case strings.HasPrefix(address, permalink) && userIDSyntax.MatchString(userID):
		if label == "" || label == userID {
			label = localpart(userID)
		}
		text := escape("@"+strings.TrimPrefix(label, "@"), false)
		c.mentions = append(c.mentions, chat.Mention{Text: text, UserID: userID})
		return text
	case !webAddress.MatchString(address):
		return c.children(n)
	case label == "" || label == address:
		return escape(address, false)
	}
	return "[" + c.children(n) + "](" + linkEscaper.Replace(address) + ")"
}

func (c *converter) list(n *html.Node) string {
	number, err := strconv.ParseUint(attribute(n, "start"), 10, 16)
	if err != nil {
		number = 1
	}
	var items []string
	for item := range n.ChildNodes() {
		text := c.trimmed(item)
		if text == "" && item.Data != "li" {
			continue
		}
		marker := "- "
		if n.Data == "ol" {
			marker = strconv.FormatUint(number, 10) + ". "
			number++
		}
		items = append(items, marker+strings.ReplaceAll(text, "\n", "\n"+strings.Repeat(" ", len(marker))))
	}
	return strings.Join(items, "\n")
}

var cellEscaper = strings.NewReplacer("|", `\|`, "\n", " ")

func (c *converter) table(n *html.Node) string {
	var caption string
	var rows []string
	for section := range n.ChildNodes() { // the parser puts every row into one
		if section.Data == "caption" {
			caption = c.trimmed(section) + "\n\n"
			continue
		}
		for row := range section.ChildNodes() {
			var cells []string
			for cell := range row.ChildNodes() {
				if cell.Type == html.ElementNode {
					cells = append(cells, cellEscaper.Replace(c.trimmed(cell)))
				}
			}
			if cells != nil {
				rows = append(rows, "| "+strings.Join(cells, " | ")+" |")
			}
			if len(rows) == 1 {
				rows = append(rows, strings.Repeat("|---", len(cells))+"|")
			}
		}
	}
	return caption + strings.Join(rows, "\n")
}

func textOf(parent *html.Node) string {
	var out strings.Builder
	for n := range parent.Descendants() {
		switch {
		case n.Type == html.TextNode:
			out.WriteString(n.Data)
		case n.Data == "br":
			out.WriteString("\n")
		}
	}
	return out.String()
}

func attribute(n *html.Node, name string) string {
	for _, a := range n.Attr {
		if a.Key == name {
			return a.Val
		}
	}
	return ""
}
