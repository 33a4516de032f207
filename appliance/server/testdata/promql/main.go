// Promql prints the syntax trees of its arguments in JSON, as Prometheus's own parser sees them.
//
// It is a module of its own so that Prometheus has no say in the versions that Signalbox links, and so that `go mod tidy`
// need not fetch the cloud providers' libraries, which Prometheus's tests import.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"

	"github.com/prometheus/prometheus/promql/parser"
)

// node is promNode of monitoring_promql_test.go, which says what the fields mean.
type node struct {
	Kind    string
	Name    string
	Labels  []string
	Without bool
	Args    []node
}

func main() {
	trees := map[string]node{}
	for _, text := range os.Args[1:] {
		if e, err := parser.NewParser(parser.Options{}).ParseExpr(text); err != nil {
			trees[text] = node{Kind: "error", Name: err.Error()}
		} else {
			trees[text] = tree(e)
		}
	}
	if err := json.NewEncoder(os.Stdout).Encode(trees); err != nil {
		log.Fatal(err)
	}
}

func tree(e parser.Expr) node {
	switch e := e.(type) {
	case *parser.ParenExpr:
		return tree(e.Expr)
	case *parser.UnaryExpr:
		return tree(e.Expr)
	case *parser.MatrixSelector:
		return tree(e.VectorSelector)
	case *parser.SubqueryExpr:
		return tree(e.Expr)
	case *parser.NumberLiteral, *parser.StringLiteral:
		return node{Kind: "literal"}
	case *parser.VectorSelector:
		n := node{Kind: "selector", Name: e.Name}
		for _, m := range e.LabelMatchers {
			if m.Name != "__name__" {
				n.Labels = append(n.Labels, m.Name)
			}
		}
		return n
	case *parser.AggregateExpr:
		return node{Kind: "aggregation", Name: e.Op.String(), Labels: e.Grouping, Without: e.Without, Args: []node{tree(e.Expr)}}
	case *parser.BinaryExpr:
		n := node{Kind: "operator", Name: e.Op.String(), Args: []node{tree(e.LHS), tree(e.RHS)}}
		if m := e.VectorMatching; m != nil {
			n.Labels, n.Without = m.MatchingLabels, !m.On
		}
		return n
	case *parser.Call:
		n := node{Kind: "function", Name: e.Func.Name}
		for _, arg := range e.Args {
			n.Args = append(n.Args, tree(arg))
		}
		return n
	}
	return node{Kind: "error", Name: fmt.Sprintf("%T is not known here", e)}
}
