// Typecheck reports the type errors of the module and its tests on a platform, such as a constant that overflows 32 bits.
// It takes seconds where `go vet` takes minutes, because it does not compile the dependencies for yet another platform.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck GOOS GOARCH")
		os.Exit(2)
	}
	if problems := check(os.Args[1], os.Args[2]); len(problems) > 0 {
		fmt.Fprintln(os.Stderr, strings.Join(problems, "\n"))
		os.Exit(1)
	}
}

func check(goos, goarch string) (problems []string) {
	top, err := os.Getwd()
	if err != nil {
		return []string{err.Error()}
	}
	own, err := packages.Load(&packages.Config{
		Mode:  packages.NeedName | packages.NeedImports | packages.NeedDeps | packages.NeedTypes | packages.NeedSyntax | packages.NeedTypesSizes,
		Env:   append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch),
		Tests: true,
		ParseFile: func(files *token.FileSet, name string, source []byte) (*ast.File, error) {
			file, err := parser.ParseFile(files, name, source, parser.SkipObjectResolution)
			for _, decl := range file.Decls {
				if fn, ok := decl.(*ast.FuncDecl); ok && !strings.HasPrefix(name, top+"/") {
					fn.Body = nil
				}
			}
			return file, err
		},
	}, "./...")
	if err != nil {
		return []string{err.Error()}
	}
	for _, p := range own {
		for _, e := range p.Errors {
			if !strings.HasSuffix(p.ID, ".test") { // the generated main of a test lost its bodies too
				problems = append(problems, e.Error())
			}
		}
	}
	slices.Sort(problems)
	return slices.Compact(problems)
}
