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
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/renderer/html"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

// A message with more markup than this is shown as it was typed: a page holds hundreds.
const (
	mostMarkup    = 1000
	deepestMarkup = 16
)

// chatMarkdown knows no HTML and no definitions of links, so that both stay text.
var chatMarkdown = sync.OnceValue(func() goldmark.Markdown {
	return goldmark.New(
		goldmark.WithParser(parser.NewParser(
			parser.WithBlockParsers(util.Prioritized(parser.NewListParser(), 300), util.Prioritized(parser.NewListItemParser(), 400),
				util.Prioritized(parser.NewCodeBlockParser(), 500), util.Prioritized(parser.NewATXHeadingParser(), 600),
				util.Prioritized(parser.NewFencedCodeBlockParser(), 700), util.Prioritized(parser.NewBlockquoteParser(), 800),
				util.Prioritized(parser.NewParagraphParser(), 1000)),
			parser.WithInlineParsers(util.Prioritized(parser.NewCodeSpanParser(), 100), util.Prioritized(parser.NewLinkParser(), 200),
				util.Prioritized(parser.NewAutoLinkParser(), 300), util.Prioritized(parser.NewEmphasisParser(), 500)))),
		goldmark.WithExtensions(extension.Linkify, extension.Strikethrough,
			extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignNone))),
		goldmark.WithRendererOptions(html.WithHardWraps()))
})

var webAddress = regexp.MustCompile(`(?i)^https?://[^\s/]`)

// markdown renders what was said in a room. Links lead to the web alone and open a new tab; a picture is a link to it, so that
// no message makes a browser ask another host.
func markdown(said string) template.HTML {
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

// tame makes a node fit a page. It is false for what cannot be shown without losing text.
func tame(n ast.Node, source []byte) bool {
	var address []byte
	switch it := n.(type) {
	case *ast.Heading:
		it.Level = 3
		return it.HasChildren()
	case *ast.Image:
		link := ast.NewLink()
		for link.Destination = it.Destination; it.HasChildren(); {
			link.AppendChild(link, it.FirstChild())
		}
		it.Parent().ReplaceChild(it.Parent(), it, link)
		return tame(link, source)
	case *ast.Link:
		if address, it.Title = it.Destination, it.Destination; !it.HasChildren() { // the title shows where a label leads
			return false
		}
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
