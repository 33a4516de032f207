package console

import (
	"bytes"
	"fmt"

	"github.com/yuin/goldmark/ast"
	gfm "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/renderer"
	"github.com/yuin/goldmark/util"
)

// codeElements is how many elements renderCode writes, with those of the icon.
const codeElements = 8

// chatRenderer writes the nodes that have controls.
type chatRenderer struct{}

func (chatRenderer) RegisterFuncs(r renderer.NodeRendererFuncRegisterer) {
	r.Register(ast.KindCodeBlock, renderCode)
	r.Register(ast.KindFencedCodeBlock, renderCode)
	r.Register(gfm.KindTaskCheckBox, renderCheckBox)
}

// renderCode shows what follows the fence, such as a language or a file name, as a caption.
func renderCode(w util.BufWriter, source []byte, n ast.Node, entering bool) (ast.WalkStatus, error) {
	if !entering {
		return ast.WalkContinue, nil
	}
	caption := ""
	if fenced, ok := n.(*ast.FencedCodeBlock); ok && fenced.Info != nil {
		caption = fmt.Sprintf("<small>%s</small>\n", util.EscapeHTML(fenced.Info.Value(source)))
	}
	code := bytes.TrimRight(n.Lines().Value(source), "\r\n") // a shell would run a pasted line that ends with a newline
	_, err := fmt.Fprintf(w, `<div class="snippet">%s<pre><code>%s</code></pre>`+
		`<button type="button" class="quiet scripted" data-copy aria-label="Copy code">%s</button></div>`+"\n",
		caption, util.EscapeHTML(code), icons()["copy"])
	return ast.WalkContinue, err
}

func renderCheckBox(w util.BufWriter, _ []byte, n ast.Node, entering bool) (ast.WalkStatus, error) {
	if !entering {
		return ast.WalkContinue, nil
	}
	checked := ""
	if n.(*gfm.TaskCheckBox).IsChecked {
		checked = " checked"
	}
	_, err := fmt.Fprintf(w, `<input type="checkbox" aria-label="Done" disabled%s> `, checked)
	return ast.WalkContinue, err
}
