package commands_test

import (
	"fmt"
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/needs"
)

const (
	letterLabel = `[A-W](?:\.\d+)*\b` // X begins the names of headers
	numberLabel = `\d+(?:\.\d+)*\b`
	joiner      = `(?:,|\s+and|\s+to)\s+`
	// place is a part of a section, such as "steps 2 to 4". It has no heading.
	place = `,?\s+(?:step|row|case|rule)s?\s+\w+`
)

var (
	// In a list, only labels with a dot follow a place: the 4 of "archive 4.2 rows 3, 4" is a row.
	citation = regexp.MustCompile(`\b(?:[Aa]gents|[Rr]ooms)\s+` + labelList(letterLabel, letterLabel) +
		`|\b[Aa]rchive\s+` + labelList(numberLabel, `\d+\.`+numberLabel))
	labelOrPlace = regexp.MustCompile(place + `|\b(` + letterLabel + `|` + numberLabel + `)`)
	headingLabel = regexp.MustCompile(`(?m)^#{2,} (` + letterLabel + `|` + numberLabel + `)\.? `)

	// otherForm is looked for in what remains of a comment without its citations.
	otherForm = regexp.MustCompile(strings.Join([]string{
		`\b[A-N]\.\d+\b`,
		`\s\([A-J]\)`,
		`\b(?:[Aa]gents?|[Rr]ooms?|[Dd]aemon|[Aa]rchive)\s+protocol,?\s+\(?(?:[A-Z]\d*\b|\d)[.\d]*`,
		`\b(?:agent|daemon)\.md\b|\brev9\b|\b[LP]\d\d?\b|\bChecklist\s+\d+|\b[Ss]ection\s+[A-N]\b`,
	}, "|"))
	// bareNumber may as well be a version or a measure, so it counts only where the archive page has such a heading.
	bareNumber = regexp.MustCompile(`(?:\s\(|\b(?:of|in|by|see)\s+)(\d+\.\d+)(?:[),;:]|\.?\s*\n|\.\s|` + place + `)`)
)

func labelList(label, afterPlace string) string {
	return label + `(?:` + joiner + label + `|` + place + joiner + afterPlace + `)*`
}

// Comments cite docs/protocol in one form: "agents B.2", "rooms F.6, F.7", "archive 3.2 to 3.4".
func TestCitationsNameHeadings(t *testing.T) {
	needs.Time(t)
	t.Parallel()
	headings := map[string]bool{}
	for _, plane := range []string{"agents", "rooms", "archive"} {
		page, err := os.ReadFile("../docs/protocol/" + plane + ".md")
		if err != nil {
			t.Error(err)
		}
		for _, m := range headingLabel.FindAllStringSubmatch(string(page), -1) {
			headings[plane+" "+m[1]] = true
		}
	}
	for _, top := range []string{"main.go", "schema.sql", "appliance", "commands", "store", "transport"} {
		err := filepath.WalkDir("../"+top, func(path string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case d.Name() == "testdata", d.Name() == "migrations": // a released migration is never edited
				return fs.SkipDir
			case !slices.Contains([]string{".go", ".proto", ".sql", ".md"}, filepath.Ext(path)):
				return nil
			}
			src, err := os.ReadFile(path)
			for _, problem := range badCitations(comments(path, src), headings) {
				t.Errorf("%s:%s", path, problem)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// comments returns the comments of a file without their markers, each on its own line of the source.
func comments(path string, src []byte) string {
	lines := strings.Split(string(src), "\n")
	switch filepath.Ext(path) {
	case ".sql":
		for i, line := range lines {
			_, lines[i], _ = strings.Cut(line, "--")
		}
	case ".go", ".proto": // alike in their strings and comments
		clear(lines)
		file := token.NewFileSet().AddFile(path, -1, len(src))
		var s scanner.Scanner
		s.Init(file, src, nil, scanner.ScanComments)
		for pos, kind, text := s.Scan(); kind != token.EOF; pos, kind, text = s.Scan() {
			if kind == token.COMMENT {
				copy(lines[file.Line(pos)-1:], strings.Split(text[2:], "\n"))
			}
		}
	}
	return strings.Join(lines, "\n") + "\n"
}

// nearLabels empties the lines that have no digit or lone capital and precede none. Regular expressions over all
// comments would take seconds.
func nearLabels(text string) string {
	hasLabel := func(line string) bool {
		for word := range strings.FieldsSeq(line) {
			if word = strings.Trim(word, "().,;:"); len(word) == 1 && "A" <= word && word <= "Z" {
				return true
			}
		}
		return strings.ContainsAny(line, "0123456789")
	}
	lines := strings.Split(text, "\n")
	for i := range len(lines) - 1 {
		if !hasLabel(lines[i]) && !hasLabel(lines[i+1]) {
			lines[i] = ""
		}
	}
	return strings.Join(lines, "\n")
}

// badCitations describes each citation that has no heading or is in another form, as "line: problem".
func badCitations(text string, headings map[string]bool) (problems []string) {
	report := func(at int, what, why string) {
		line := 1 + strings.Count(text[:at], "\n")
		problems = append(problems, fmt.Sprintf("%d: %s: %s", line, strings.Join(strings.Fields(what), " "), why))
	}
	text = nearLabels(text)
	rest := []byte(text)
	for _, at := range citation.FindAllStringIndex(text, -1) {
		cited := text[at[0]:at[1]]
		plane := strings.ToLower(strings.Fields(cited)[0])
		for _, m := range labelOrPlace.FindAllStringSubmatch(cited, -1) {
			if section := plane + " " + m[1]; m[1] != "" && !headings[section] {
				report(at[0], section, "no such heading in docs/protocol/"+plane+".md")
			}
		}
		clear(rest[at[0]:at[1]])
	}
	const form = `cite as "agents B.2", "rooms F.6" or "archive 7.4"`
	for _, at := range otherForm.FindAllIndex(rest, -1) {
		report(at[0], text[at[0]:at[1]], form)
	}
	for _, at := range bareNumber.FindAllSubmatchIndex(rest, -1) {
		if label := text[at[2]:at[3]]; headings["archive "+label] {
			report(at[2], label, form)
		}
	}
	return problems
}

func TestBadCitationsAreFound(t *testing.T) {
	t.Parallel()
	headings := map[string]bool{"agents B": true, "agents B.2": true, "rooms F.6": true, "archive 3.2": true, "archive 3.4": true}
	for _, tc := range []struct{ file, src, want string }{
		{"a.go", "// Agents B.2 step 7, B; rooms\n// F.6 (archive 3.2 to 3.4)", ""},
		{"a.go", "// archive 3.2 rows 7, 9", ""},
		{"a.go", "// RFC 6455 section 3.2, a pause of 3.4 s, Go (1.26)", ""},
		{"a.go", `var s = "// (F.6)"`, ""},
		{"a.go", "\nf() // agents F.6", "2: agents F.6: no such heading"},
		{"a.go", "/* rooms F.6,\nF.7 */", "1: rooms F.7: no such heading"},
		{"a.proto", "// archive 3.2 row 1, 3.9", "1: archive 3.9: no such heading"},
		{"a.sql", "a INT, -- agents C", "1: agents C: no such heading"},
		{"a.md", "as F.6 says", "1: F.6: cite as"},
		{"a.go", "// agent\n// protocol B.2", "1: agent protocol B.2: cite as"},
		{"a.go", "// daemon protocol 3.2", "1: daemon protocol 3.2: cite as"},
		{"a.go", "// a plan (3.2)", "1: 3.2: cite as"},
		{"a.go", "// the table of 3.4.", "1: 3.4: cite as"},
		{"a.go", "// signs in (I)", "1: (I): cite as"},
		{"a.go", "// product rule P3", "1: P3: cite as"},
	} {
		got := strings.Join(badCitations(comments(tc.file, []byte(tc.src)), headings), "\n")
		if !strings.HasPrefix(got, tc.want) || (got == "") != (tc.want == "") {
			t.Errorf("%q: got %q, want %q", tc.src, got, tc.want)
		}
	}
}
