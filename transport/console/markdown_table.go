package console

import (
	"bytes"
	"regexp"

	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/parser"
	"github.com/yuin/goldmark/text"
)

// tableParser finds GitHub's tables, with two differences: a pipe in code ends no cell, and surplus cells are not dropped.
type tableParser struct{}

// tableState is shared by the tables of one message.
type tableState struct {
	masked text.Reader // a copy of the source, in which pipes in code are overwritten
	cells  int
}

var (
	tableStateKey = parser.NewContextKey()
	codeOrEscape  = regexp.MustCompile("\\\\.|``(?:[^`]|`[^`])+``|`[^`]+`")
)

func (tableParser) Transform(p *ast.Paragraph, reader text.Reader, pc parser.Context) {
	source := reader.Source()
	state := pc.ComputeIfAbsent(tableStateKey, func() any { return &tableState{masked: text.NewReader(bytes.Clone(source))} }).(*tableState)
	cells := possibleCells(p.Lines().Value(source))
	if cells == 0 || state.cells+cells > mostCells {
		return
	}
	for i := range p.Lines().Len() {
		line := p.Lines().At(i)
		maskPipesInCode(state.masked.Source()[line.Start:line.Stop])
	}
	parent, next := p.Parent(), p.NextSibling()
	extension.NewTableParagraphTransformer().Transform(p, state.masked, pc)
	table := parent.LastChild()
	if next != nil {
		table = next.PreviousSibling()
	}
	if table == p {
		return
	}
	state.cells += cells
	for row := table.FirstChild(); row != nil; row = row.NextSibling() {
		extendToLineEnd(row.LastChild().Lines(), source)
	}
}

// possibleCells is asked before parsing, because the parser fills up short rows: 6,000 characters can make two million cells.
func possibleCells(paragraph []byte) int {
	rows, pipes := 0, 0
	for line := range bytes.Lines(paragraph) {
		rows, pipes = rows+1, max(pipes, bytes.Count(line, []byte("|")))
	}
	return rows * pipes
}

// maskPipesInCode leaves escaped pipes to the parser, which removes their backslashes.
func maskPipesInCode(line []byte) {
	for _, code := range codeOrEscape.FindAll(line, -1) {
		for i := 1; i < len(code); i++ {
			if code[i] == '|' && code[i-1] != '\\' {
				code[i] = 'x'
			}
		}
	}
}

// extendToLineEnd gives a row's last cell whatever follows it.
func extendToLineEnd(cell *text.Segments, source []byte) {
	if cell.Len() == 0 { // it fills up a short row
		return
	}
	content := cell.At(0)
	rest, _, _ := bytes.Cut(source[content.Stop:], []byte("\n"))
	cell.Set(0, content.WithStop(content.Stop+len(bytes.TrimRight(rest, " \t\r|"))))
}
