package console

import (
	"bytes"
	"regexp"

	"github.com/yuin/goldmark/ast"
	gfm "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

var webAddress = regexp.MustCompile(`(?i)^https?://[^\s/]`)

// inlineGuard checks what a parser finds while its place in the source is still known. Links lead to the web alone; a picture
// becomes a link to it, so that no message makes a browser ask another host.
type inlineGuard struct {
	parser.InlineParser
	tries parser.ContextKey // in this block: each may scan the rest of it
}

// guardInline guards parsers, which are given in order of precedence.
func guardInline(parsers ...parser.InlineParser) (guarded []util.PrioritizedValue) {
	for i, p := range parsers {
		guarded = append(guarded, util.Prioritized(inlineGuard{p, parser.NewContextKey()}, i))
	}
	return guarded
}

func (g inlineGuard) Parse(parent ast.Node, block text.Reader, pc parser.Context) ast.Node {
	tries, _ := pc.Get(g.tries).(int)
	if tries >= mostInlineTries {
		return nil
	}
	pc.Set(g.tries, tries+1)
	line, _ := block.PeekLine()
	n := g.InlineParser.Parse(parent, block, pc)
	switch it := n.(type) {
	case *gfm.TaskCheckBox:
		if rest := line[len("[x]"):]; len(rest) > 0 && !util.IsSpace(rest[0]) { // [x](address) or [x]y
			return nil
		}
	case *ast.Link:
		return labelledLink(parent, it, it.Destination, it.Title, block)
	case *ast.Image:
		return labelledLink(parent, it, it.Destination, it.Title, block)
	case *ast.AutoLink:
		switch {
		case webAddress.Match(it.URL(block.Source())):
			return inNewTab(it)
		case line[0] == '<': // Vec<std::string> keeps its brackets
			return nil
		}
		return literalText(it.Label(block.Source()))
	}
	return n
}

func (g inlineGuard) CloseBlock(parent ast.Node, block text.Reader, pc parser.Context) {
	pc.Set(g.tries, nil)
	if closer, ok := g.InlineParser.(parser.CloseBlocker); ok {
		closer.CloseBlock(parent, block, pc)
	}
}

// labelledLink returns what replaces the link or picture that block has just passed.
func labelledLink(parent, found ast.Node, address, title []byte, block text.Reader) ast.Node {
	if !webAddress.Match(address) || !hasOwnLabel(found, block.Source()) {
		_, next := block.Position()
		return literalText(block.Source()[found.Pos():next.Start])
	}
	link := ast.NewLink()
	link.Destination, link.Title = address, address // the tooltip shows where the label leads
	for found.HasChildren() {
		link.AppendChild(link, found.FirstChild())
	}
	if len(title) == 0 {
		return inNewTab(link)
	}
	parent.AppendChild(parent, inNewTab(link))
	return literalText([]byte(" (" + string(title) + ")"))
}

// hasOwnLabel reports whether a link has text to click, and no other link inside.
func hasOwnLabel(link ast.Node, source []byte) (ok bool) {
	_ = ast.Walk(link, func(n ast.Node, _ bool) (ast.WalkStatus, error) {
		switch it := n.(type) {
		case *ast.Text:
			ok = ok || len(bytes.TrimSpace(it.Value(source))) > 0
		case *ast.Link, *ast.AutoLink:
			if n != link {
				ok = false
				return ast.WalkStop, nil
			}
		}
		return ast.WalkContinue, nil
	})
	return ok
}

func inNewTab(link ast.Node) ast.Node {
	link.SetAttributeString("target", []byte("_blank"))
	link.SetAttributeString("rel", []byte("noopener noreferrer"))
	return link
}

// literalText is escaped for HTML, and keeps its backslashes and entities.
func literalText(typed []byte) ast.Node {
	s := ast.NewString(typed)
	s.SetRaw(true)
	return s
}
