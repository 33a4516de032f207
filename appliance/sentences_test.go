package appliance_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"signalbox/appliance/term"
)

// mayMatchText lists the exceptions to TestNoCodeMatchesSentences, with reasons. A key is a path prefix or a quoted text.
var mayMatchText = map[string]string{
	`"unknown task"`:                            "Celery's answer to a rate limit",
	"`\"task events enabled\"`":                 "Celery's answer to enable_events",
	"appliance/appliancetest/":                  "test tools",
	"transport/chat/chattest/":                  "a test suite",
	"transport/sim/":                            "test clients check the texts that protocols specify",
	"appliance/archive/root_problems.go":        "the format of a heartbeat's problem, which both sides take from there",
	"transport/rsync/explain.go":                "errors of rsync and ssh",
	"transport/s3/errors.go":                    "errors of S3 stores",
	"appliance/ops/recovery/litestream/":        "errors of Litestream",
	"appliance/config/toml.go":                  "errors of the TOML library",
	"appliance/archive/wire/frame/violation.go": "errors of the protobuf library",
	"appliance/archive/files/torrent/":          "keys of torrent files",
	"transport/roomconn/query.go":               "replaces UUIDs, whatever the wording",
	"transport/notifysend/mail.go":              "errors of the mail library and of mail servers",
	"transport/notifysend/heartbeat.go":         "a response of Healthchecks",
	"transport/notifysend/service_signal.go":    "errors of signal-cli",
	"appliance/archive/daemon/steps.go":         "avoids repeating a cause, whatever the wording",
	"appliance/agent/command/broker_error.go":   "errors of z4j's agents and their broker libraries",
	"transport/certs/authority.go":              "a file header",
	"appliance/server/rehearsal.go":             "the content of a file, for fsync.Replace",
	"appliance/kit/input/time_shown.go":         "times that users type",
	"transport/console/pin.go":                  "HTML",
	"transport/console/views.go":                "names of states",
	"commands/admin/config.go":                  "names of the types of settings",
	`"did not store the original arguments"`:    "an error of z4j's agent",
	`"could not resolve task name"`:             "likewise",
	`"cannot be read"`:                          "a code in the trees of released daemons",
	`"a directory that cannot be read"`:         "likewise",
	`"Caught exception in"`:                     "a log line of qBittorrent",
	`"SQLite format 3\x00"`:                     "a file header",
	`"archive-control route probe\n"`:           "a file header",
	`"Signalbox authority "`:                    "the subject of issued certificates",
	`"Signalbox is ready at "`:                  "the line that scripts wait for",
}

var (
	textMatcher = regexp.MustCompile(`^(strings|bytes)\.(Contains|(Has|Cut|Trim)(Prefix|Suffix)|Cut|(Last)?Index|Split\w*|EqualFold|` +
		`Replace(All)?|NewReplacer)$|^regexp\.(Must)?Compile$|\.(Replace|(Match|Find|Replace)(All)?String\w*)$`)
	errorText = regexp.MustCompile(`^fault\.Message\(|\.(Error\(\)|GetMessage\(\)|Msg)$`)
	twoWords  = regexp.MustCompile(`[A-Za-z]{2} [a-z]{2}`)

	templateAction   = regexp.MustCompile(`(?s)\{\{.*?\}\}`)
	templateMatcher  = regexp.MustCompile(`\b(eq|ne|contains|has(Prefix|Suffix))\b`)
	stringLiteral    = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)
	writesWayReasons = regexp.MustCompile(`^(transport/(rsync|archivestream)/|appliance/archive/daemon/route_)`)
)

// textScope maps constants and local variables to their values. Constants of packages are keyed as "package.name".
type textScope struct {
	pkg               string
	constants, locals map[string]ast.Expr
}

// sentence returns the prose literal or the error text that an expression is built from, or "".
func (s textScope) sentence(e ast.Expr, depth int) string {
	if e == nil || depth > 8 {
		return ""
	}
	var sources []ast.Expr
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, _ := strconv.Unquote(e.Value); twoWords.MatchString(text) {
			return e.Value
		}
	case *ast.Ident:
		sources = []ast.Expr{s.locals[e.Name], s.constants[s.pkg+"."+e.Name]}
	case *ast.BinaryExpr:
		sources = []ast.Expr{e.X, e.Y}
	case *ast.SelectorExpr, *ast.CallExpr:
		source := types.ExprString(e)
		if errorText.MatchString(source) {
			return source
		}
		sources = []ast.Expr{s.constants[source]}
		if call, ok := e.(*ast.CallExpr); ok && slices.Contains([]string{"[]byte", "strings.ToLower"}, types.ExprString(call.Fun)) {
			sources = call.Args
		}
	}
	for _, source := range sources {
		if found := s.sentence(source, depth+1); found != "" {
			return found
		}
	}
	return ""
}

// matchedSentences returns the sentences that a declaration searches, cuts, rewrites or compares.
func matchedSentences(decl ast.Decl, pkg string, constants map[string]ast.Expr) (found []string) {
	scope := textScope{pkg, constants, map[string]ast.Expr{}}
	check := func(s textScope, operands ...ast.Expr) {
		// Testing for an empty text or a final period does not depend on wording.
		if len(operands) == 2 && slices.Contains([]string{`""`, `"."`}, types.ExprString(operands[1])) {
			return
		}
		for _, e := range operands {
			if text := s.sentence(e, 0); text != "" {
				found = append(found, text)
			}
		}
	}
	ast.Inspect(decl, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.AssignStmt:
			if len(n.Lhs) == len(n.Rhs) && n.Tok == token.DEFINE {
				for i, name := range n.Lhs {
					scope.locals[types.ExprString(name)] = n.Rhs[i]
				}
			}
		case *ast.CallExpr:
			if textMatcher.MatchString(types.ExprString(n.Fun)) {
				check(scope, n.Args...)
			}
		case *ast.BinaryExpr: // equality with a named value survives rewording, so names are not resolved
			_, left := n.X.(*ast.BasicLit)
			_, right := n.Y.(*ast.BasicLit)
			if (left || right) && (n.Op == token.EQL || n.Op == token.NEQ) {
				check(textScope{}, n.X, n.Y)
			}
		case *ast.SwitchStmt:
			for _, clause := range n.Body.List {
				for _, value := range clause.(*ast.CaseClause).List {
					if n.Tag != nil {
						check(textScope{}, n.Tag, value)
					}
				}
			}
		}
		return true
	})
	return found
}

// Code that depends on the wording of a message breaks silently when the message is reworded.
func TestNoCodeMatchesSentences(t *testing.T) {
	t.Parallel()
	files, constants, used := goFiles(t), map[string]ast.Expr{}, map[string]bool{}
	for _, f := range files {
		for _, decl := range f.syntax.Decls {
			if d, ok := decl.(*ast.GenDecl); ok && d.Tok == token.CONST {
				for _, spec := range d.Specs {
					spec := spec.(*ast.ValueSpec)
					for i, value := range spec.Values {
						constants[f.syntax.Name.Name+"."+spec.Names[i].Name] = value
					}
				}
			}
		}
	}
	for _, f := range files {
		for _, decl := range f.syntax.Decls {
			for _, text := range matchedSentences(decl, f.syntax.Name.Name, constants) {
				allowed := false
				for key := range mayMatchText {
					if key == text || strings.HasPrefix(f.name, key) {
						allowed, used[key] = true, true
					}
				}
				if !allowed {
					t.Errorf("%s matches %s; give the sentence a code where it is made (term.Sentence, fault.FieldOf)", f.name, text)
				}
			}
		}
	}
	for key := range mayMatchText {
		if !used[key] {
			t.Errorf("the exception for %s is no longer needed", key)
		}
	}
	t.Run("templates", checkTemplates)
	t.Run("literals", func(t *testing.T) { checkLiterals(t, files) })
}

// templateMatches returns the sentences that a template compares or searches.
func templateMatches(source string) (found []string) {
	for _, action := range templateAction.FindAllString(source, -1) {
		for _, literal := range stringLiteral.FindAllString(action, -1) {
			if twoWords.MatchString(literal) && templateMatcher.MatchString(stringLiteral.ReplaceAllString(action, "")) {
				found = append(found, literal)
			}
		}
	}
	return found
}

func checkTemplates(t *testing.T) {
	views, _ := filepath.Glob("../transport/console/view/*.html")
	if len(views) == 0 {
		t.Fatal("no templates found")
	}
	for _, name := range views {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, text := range templateMatches(string(source)) {
			t.Errorf("%s matches %s; compare a code instead", name, text)
		}
	}
}

// checkLiterals keeps today's texts from being taken for markup by accident.
func checkLiterals(t *testing.T, files []goFile) {
	for _, f := range files {
		for _, text := range literals(f) {
			if writesWayReasons.MatchString(f.name) && term.NameDaemons(text, "", "") != text {
				t.Errorf("%s: a daemon's name would be put into %q; if that is meant, use term.TheSource, TheTarget or ThisDaemon", f.name, text)
			}
		}
	}
}

func literals(f goFile) (texts []string) {
	ast.Inspect(f.syntax, func(n ast.Node) bool {
		if l, ok := n.(*ast.BasicLit); ok && l.Kind == token.STRING {
			text, _ := strconv.Unquote(l.Value)
			texts = append(texts, text)
		}
		return true
	})
	return texts
}

func TestMatchesInTemplatesAreFound(t *testing.T) {
	t.Parallel()
	for source, want := range map[string]bool{
		`{{if eq .Why "it is next"}}`:                             true,
		`{{with and .A (hasSuffix .Why "try again")}}`:            true,
		`{{if ne .Code "by_digests"}}not by "its digests"{{end}}`: false,
		`{{template "empty" "No eq or ne here"}}`:                 false,
	} {
		if got := templateMatches(source); (len(got) > 0) != want {
			t.Errorf("%s: found %q", source, got)
		}
	}
}

func TestMatchedSentencesAreFound(t *testing.T) {
	t.Parallel()
	constants := map[string]ast.Expr{"term.Hint": &ast.BasicLit{Kind: token.STRING, Value: `"try again"`}}
	for code, want := range map[string]bool{
		`strings.Contains(why, "create the route again")`:        true,
		`strings.HasSuffix(why, term.Hint)`:                      true,
		`strings.Contains(strings.ToLower(err.Error()), "busy")`: true,
		`m := fault.Message(err); strings.Cut(m, ": ")`:          true,
		`names.Replace(e.Msg)`:                                   true,
		`regexp.MustCompile("came back|holds")`:                  true,
		`_ = line == "It has not fired yet."`:                    true,
		`switch line { case "it is next": }`:                     true,
		`strings.TrimSuffix(err.Error(), ".")`:                   false,
		`strings.CutPrefix(header, "Bearer ")`:                   false,
		`_ = e.Msg != ""`:                                        false,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f() {"+code+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := matchedSentences(f.Decls[0], "p", constants); (len(got) > 0) != want {
			t.Errorf("%s: found %q", code, got)
		}
	}
}
