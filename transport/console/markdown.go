package console

import (
	"bytes"
	"html/template"
	"regexp"
	"strings"
	"sync"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	table "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

// A message with more markup than this is shown as it was typed: a page holds hundreds.
const (
	mostMarkup    = 1000
	deepestMarkup = 16
	mostCells     = 10 * mostMarkup // that its tables could have
)

// chatMarkdown knows no HTML and no definitions of links, so that both stay text.
var chatMarkdown = sync.OnceValue(func() goldmark.Markdown {
	return goldmark.New(
		goldmark.WithParser(parser.NewParser(
			parser.WithBlockParsers(util.Prioritized(shallow{parser.NewListParser()}, 300), util.Prioritized(parser.NewListItemParser(), 400),
				util.Prioritized(parser.NewCodeBlockParser(), 500), util.Prioritized(parser.NewATXHeadingParser(), 600),
				util.Prioritized(parser.NewFencedCodeBlockParser(), 700), util.Prioritized(parser.NewBlockquoteParser(), 800),
				util.Prioritized(parser.NewParagraphParser(), 1000)),
			parser.WithInlineParsers(util.Prioritized(parser.NewCodeSpanParser(), 100), util.Prioritized(parser.NewLinkParser(), 200),
				util.Prioritized(parser.NewAutoLinkParser(), 300), util.Prioritized(parser.NewEmphasisParser(), 500)))),
		goldmark.WithExtensions(extension.Linkify, extension.Strikethrough,
			extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignNone))),
		goldmark.WithRendererOptions(html.WithHardWraps()))
})

// shallow opens no block deeper than is shown: the parser visits every open block for every line.
type shallow struct{ parser.BlockParser }

func (s shallow) Open(parent ast.Node, reader text.Reader, pc parser.Context) (ast.Node, parser.State) {
	if len(pc.OpenedBlocks()) > 2*deepestMarkup {
		return nil, parser.NoChildren
	}
	return s.BlockParser.Open(parent, reader, pc)
}

var (
	webAddress = regexp.MustCompile(`(?i)^https?://[^\s/]`)
	language   = regexp.MustCompile(`^[\w+#.-]{1,20}$`)
)

// markdown renders what was said in a room. Links lead to the web alone and open a new tab; a picture is a link to it, so that
// no message makes a browser ask another host.
func markdown(said string) template.HTML {
	if possibleCells(said) > mostCells {
		return asTyped(said)
	}
	source := []byte(said)
	doc := chatMarkdown().Parser().Parse(text.NewReader(source))
	var nodes []ast.Node
	depth, deepest := 0, 0
	_ = ast.Walk(doc, func(n ast.Node, entering bool) (ast.WalkStatus, error) {
		if entering {
			nodes, depth = append(nodes, n), depth+1
			deepest = max(deepest, depth)
		} else {
			depth--
		}
		return ast.WalkContinue, nil
	})
	if len(nodes) > mostMarkup || deepest > deepestMarkup {
		return asTyped(said)
	}
	for _, n := range nodes {
		if !tame(n, source) {
			return asTyped(said)
		}
	}
	var out bytes.Buffer
	_ = chatMarkdown().Renderer().Render(&out, source, doc) // into memory
	return template.HTML(out.String())
}

// possibleCells is asked before parsing, because the parser fills up short rows: 6,000 characters can make two million cells.
func possibleCells(said string) (cells int) {
	columns := 0
	for line := range strings.Lines(said) {
		if strings.Trim(line, " \t\r\n") == "" { // ends a table
			columns = 0
		} else if strings.Contains(line, "-") {
			columns = max(columns, strings.Count(line, "|")+1)
		}
		cells += columns
	}
	return cells
}

// tame makes a node fit a page. It is false for what cannot be shown without losing text.
func tame(n ast.Node, source []byte) bool {
	var address []byte
	switch it := n.(type) {
	case *ast.Heading:
		it.Level = 3
		return it.HasChildren()
	case *ast.FencedCodeBlock: // what follows the fence is not shown, and becomes the element's classes
		return it.Info == nil || language.Match(it.Info.Segment.Value(source))
	case *table.TableRow: // cells beyond the header's are dropped
		last := it.LastChild()
		if last == nil || last.Lines().Len() == 0 {
			return true
		}
		rest, _, _ := bytes.Cut(source[last.Lines().At(0).Stop:], []byte("\n"))
		return len(bytes.Trim(rest, " \t\r|")) == 0
	case *ast.Image:
		link := ast.NewLink()
		for link.Destination, link.Title = it.Destination, it.Title; it.HasChildren(); {
			link.AppendChild(link, it.FirstChild())
		}
		it.Parent().ReplaceChild(it.Parent(), it, link)
		return tame(link, source)
	case *ast.Link:
		if !it.HasChildren() || len(it.Title) > 0 {
			return false
		}
		address, it.Title = it.Destination, it.Destination // the title shows where a label leads
	case *ast.AutoLink:
		if address = it.URL(source); it.AutoLinkType == ast.AutoLinkEmail {
			it.Parent().ReplaceChild(it.Parent(), it, ast.NewString(it.Label(source)))
			return true
		}
	default:
		return true
	}
	n.SetAttributeString("target", []byte("_blank"))
	n.SetAttributeString("rel", []byte("noopener noreferrer"))
	return webAddress.Match(address)
}

func asTyped(said string) template.HTML {
	return template.HTML(`<p class="typed">` + template.HTMLEscapeString(strings.TrimSpace(said)) + "</p>")
}
