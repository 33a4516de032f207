package console

import (
	"bufio"
	"html/template"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/renderer"
	"github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

// What goes beyond these limits is shown as it was typed: a page holds hundreds of messages.
const (
	mostMarkup      = 1000 // elements for each previewLength of a message
	deepestMarkup   = 16
	mostCells       = 10 * mostMarkup // in all tables of a message
	mostInlineTries = 2 * mostMarkup  // of one parser in one block
	longestMarkdown = 256 << 10       // bytes; the default of room.message_size
)

// chatMarkdown knows no HTML and no definitions of links, so that both stay text.
var chatMarkdown = sync.OnceValue(func() goldmark.Markdown {
	at := util.Prioritized
	return goldmark.New(
		goldmark.WithParser(parser.NewParser(
			parser.WithBlockParsers(at(shallow{parser.NewListParser()}, 300), at(parser.NewListItemParser(), 400),
				at(parser.NewCodeBlockParser(), 500), at(parser.NewATXHeadingParser(), 600), at(parser.NewFencedCodeBlockParser(), 700),
				at(shallow{parser.NewBlockquoteParser()}, 800), at(parser.NewParagraphParser(), 1000)),
			parser.WithInlineParsers(guardInline(extension.NewTaskCheckBoxParser(), parser.NewCodeSpanParser(), parser.NewLinkParser(),
				parser.NewAutoLinkParser(), parser.NewEmphasisParser(), extension.NewStrikethroughParser(), extension.NewLinkifyParser())...),
			parser.WithParagraphTransformers(at(tableParser{}, 200)),
			parser.WithASTTransformers(at(extension.NewTableASTTransformer(), 0)))),
		goldmark.WithRendererOptions(html.WithHardWraps(), renderer.WithNodeRenderers(at(chatRenderer{}, 100),
			at(extension.NewStrikethroughHTMLRenderer(), 500),
			at(extension.NewTableHTMLRenderer(extension.WithTableCellAlignMethod(extension.TableCellAlignNone)), 500))))
})

// shallow opens no block deeper than is shown: the parser visits every open block for every line.
type shallow struct{ parser.BlockParser }

func (s shallow) Open(parent ast.Node, reader text.Reader, pc parser.Context) (ast.Node, parser.State) {
	if len(pc.OpenedBlocks()) > 2*deepestMarkup {
		return nil, parser.NoChildren
	}
	return s.BlockParser.Open(parent, reader, pc)
}

// markdown renders a message. Agents read all of it, so people must see all of it: a piece that cannot be rendered safely and
// without losing text is shown as it was typed.
func markdown(said string) template.HTML {
	if len(said) > longestMarkdown {
		return asTyped(said)
	}
	source := []byte(said + "\n") // without it the parser drops one character after a fence in the last line
	doc := chatMarkdown().Parser().Parse(text.NewReader(source))
	budget := max(mostMarkup, mostMarkup*utf8.RuneCountInString(said)/previewLength)
	start := func(block ast.Node) int {
		if block == nil {
			return len(said)
		}
		return strings.LastIndexByte(said[:min(block.Pos(), len(said))], '\n') + 1
	}
	var out strings.Builder
	w := bufio.NewWriter(&out) // writes to memory cannot fail
	for block := doc.FirstChild(); block != nil; block = block.NextSibling() {
		first := block
		for ; block != nil; block = block.NextSibling() {
			if elements, ok := fitBlock(block, 1); ok && elements <= budget {
				budget -= elements
				break
			}
		}
		if block != first {
			out.WriteString(string(asTyped(said[start(first):start(block)])))
		}
		if block == nil {
			break
		}
		_ = chatMarkdown().Renderer().Render(w, source, block) // flushes w
	}
	return template.HTML(out.String())
}

// fitBlock gives headings the page's level and counts elements. It is not ok for what is nested too deeply or would vanish.
func fitBlock(n ast.Node, depth int) (elements int, ok bool) {
	elements, ok = 1, depth < deepestMarkup
	switch it := n.(type) {
	case *ast.Heading:
		it.Level, ok = 3, ok && it.HasChildren()
	case *ast.CodeBlock, *ast.FencedCodeBlock:
		elements = codeElements
	case *ast.Text:
		if !it.SoftLineBreak() && !it.HardLineBreak() {
			elements = 0
		}
	}
	for child := n.FirstChild(); ok && child != nil; child = child.NextSibling() {
		var more int
		more, ok = fitBlock(child, depth+1)
		elements += more
	}
	return elements, ok
}

func asTyped(said string) template.HTML {
	return template.HTML(`<p class="typed">` + template.HTMLEscapeString(strings.TrimSpace(said)) + "</p>")
}

var quotedCommand = regexp.MustCompile("`([^`\n]+)`")

// asNotice is asTyped with code spans. A notice names users, so it gets no other markup.
func asNotice(said string) template.HTML {
	return template.HTML(quotedCommand.ReplaceAllString(string(asTyped(said)), "<code>$1</code>"))
}
