package folder

import (
	"slices"
	"strings"
	"testing"
)

func TestFilesThatAreNoLongerIgnored(t *testing.T) {
	var files []File
	for _, name := range strings.Fields(".env .git/.DS_Store .git/HEAD .git/logs/HEAD .git/pack/a.idx a.idx a.part a.txt logs/today é.txt") {
		files = append(files, File{Path: name})
	}
	for patterns, want := range map[string]string{
		".*":                     ".git/.DS_Store .git/HEAD .git/logs/HEAD .git/pack/a.idx",
		".* !.git":               ".git/.DS_Store",
		".* .git/":               "",
		"logs/ *.idx":            ".git/logs/HEAD .git/pack/a.idx",
		"**/pack/**":             ".git/pack/a.idx",
		"/logs *.part .DS_Store": "",
		"?.txt":                  "é.txt",
		"[!a].txt":               "é.txt",
		"[[:lower:]].txt #logs":  "",
		"*.txt !??.txt":          "é.txt",
	} {
		if got := NoLongerIgnored(strings.Fields(patterns), files).First; !slices.Equal(got, strings.Fields(want)) {
			t.Errorf("%s: got %q, want %q", patterns, got, want)
		}
	}
}
