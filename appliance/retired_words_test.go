package appliance_test

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"signalbox/appliance/appliancetest/testkit"
)

var (
	retiredWords = regexp.MustCompile(`(?i)\b(unmet|unproven|orphaned|(be|is|are) met|refresh(es|ed)? (the |its )?inventor(y|ies))\b`)
	// These are about other things: the names of stored values and fields, and the words of other programs.
	notOurProse = regexp.MustCompile(`json:"|SELECT|INSERT|UPDATE|CASE WHEN|THEN '|unmet_why|\.md#|worker_offline, orphaned|orphaned files|orphaned\.exclude`)
	markup      = regexp.MustCompile(`{{.*?}}|<[^>]*>`)
)

// The API keeps these words as values, so they are allowed alone, but not in a sentence.
func TestSentencesHaveNoRetiredWords(t *testing.T) {
	t.Parallel()
	testkit.NoError(t, filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != ".." && (d.Name() == "testdata" || strings.HasPrefix(d.Name(), ".")):
			return fs.SkipDir
		}
		for _, text := range textsIn(path) {
			if word := retiredWords.FindString(text); word != "" && strings.Contains(text, " ") && !notOurProse.MatchString(text) {
				t.Errorf("%s says %q: use done, blocked, unverified, lost or rescan", path, word)
			}
		}
		return nil
	}))
}

// textsIn returns the strings of a Go file, or the text of a page.
func textsIn(path string) (texts []string) {
	switch {
	case strings.HasSuffix(path, ".html"):
		return []string{markup.ReplaceAllString(string(testkit.Must(os.ReadFile(path))), " ")}
	case !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go"):
		return nil
	}
	source := testkit.Must(os.ReadFile(path))
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile(path, -1, len(source)), source, nil, 0)
	for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
		if kind == token.STRING {
			texts = append(texts, text)
		}
	}
	return texts
}
