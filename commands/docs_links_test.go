package commands_test

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"signalbox/appliance/appliancetest/needs"
)

var (
	markdownFence   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	markdownCode    = regexp.MustCompile("`[^`]*`")
	markdownLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	markdownHeading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInAnchor     = regexp.MustCompile(`[^\pL\pN _-]`)
)

// manualPages returns the README and every page below docs by path, without their fenced blocks.
func manualPages(t *testing.T, tree fs.FS) map[string]string {
	t.Helper()
	pages := map[string]string{}
	for _, root := range []string{"README.md", "docs"} {
		err := fs.WalkDir(tree, root, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || path.Ext(name) != ".md" {
				return err
			}
			text, err := fs.ReadFile(tree, name)
			pages[name] = markdownFence.ReplaceAllString(string(text), "")
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return pages
}

// pageAnchors returns the anchors that GitHub gives to the headings of a page.
func pageAnchors(page string) map[string]bool {
	anchors := map[string]bool{}
	for _, heading := range markdownHeading.FindAllStringSubmatch(page, -1) {
		base := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading[1]), ""), " ", "-")
		anchor := base
		for n := 1; anchors[anchor]; n++ {
			anchor = fmt.Sprintf("%s-%d", base, n)
		}
		anchors[anchor] = true
	}
	return anchors
}

// brokenLinks returns the relative links of the manual whose file or heading does not exist, as "page: link".
func brokenLinks(t *testing.T, tree fs.FS) []string {
	t.Helper()
	pages := manualPages(t, tree)
	anchors := map[string]map[string]bool{}
	for name, page := range pages {
		anchors[name] = pageAnchors(page)
	}
	var broken []string
	for name, page := range pages {
		for _, link := range markdownLink.FindAllStringSubmatch(markdownCode.ReplaceAllString(page, ""), -1) {
			if strings.Contains(link[1], "://") {
				continue
			}
			file, anchor, _ := strings.Cut(link[1], "#")
			target := name
			if file != "" {
				target = path.Join(path.Dir(name), file)
			}
			if _, err := fs.Stat(tree, target); err != nil || anchor != "" && !anchors[target][anchor] {
				broken = append(broken, name+": "+link[1])
			}
		}
	}
	slices.Sort(broken)
	return broken
}

func TestManualLinksResolve(t *testing.T) {
	needs.Time(t)
	for _, link := range brokenLinks(t, os.DirFS("..")) {
		t.Errorf("%s leads nowhere", link)
	}
}

func TestBrokenLinksAreFound(t *testing.T) {
	got := brokenLinks(t, fstest.MapFS{
		"README.md": {Data: []byte("[`a`](docs/p/a.md#b6-a-key) [b](docs/b.md) [c](https://example.com) `[d](code)` [e](docs/)")},
		"docs/p/a.md": {Data: []byte("# B.6 A `key`\n## Twice\n## Twice\n```sh\n# comment\n[a](fenced)\n```\n" +
			"[a](#twice-1) [b](#comment) [c](../../README.md) [d](../../README.md#twice)")},
	})
	want := []string{"README.md: docs/b.md", "docs/p/a.md: #comment", "docs/p/a.md: ../../README.md#twice"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestManualIndexListsEveryPage(t *testing.T) {
	needs.Time(t)
	pages := manualPages(t, os.DirFS(".."))
	for name := range pages {
		if path.Base(name) != "README.md" && !strings.Contains(pages["docs/README.md"], "]("+strings.TrimPrefix(name, "docs/")+")") {
			t.Errorf("docs/README.md does not link to %s", name)
		}
	}
}

// Messages, alerts, units and comments name pages by their path from the top of the repository.
func TestSourceNamesPagesThatExist(t *testing.T) {
	needs.Time(t)
	tree, mention := os.DirFS(".."), regexp.MustCompile(`(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	pages := manualPages(t, tree)
	for _, root := range []string{"Makefile", "SECURITY.md", "config.example.toml", "appliance", "commands", "deploy", "store", "transport"} {
		err := fs.WalkDir(tree, root, func(name string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() || strings.HasSuffix(name, "_test.go") || strings.Contains(name, "/testdata/") {
				return err
			}
			text, err := fs.ReadFile(tree, name)
			for _, m := range mention.FindAllStringSubmatch(string(text), -1) {
				if page, ok := pages[m[1]]; !ok || m[2] != "" && !pageAnchors(page)[m[2]] {
					t.Errorf("%s: %s does not exist", name, m[0])
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestUsersPagesNameNoTestsOrCommits(t *testing.T) {
	needs.Time(t)
	comment := regexp.MustCompile(`(?s)<!--.*?-->`)
	internal := regexp.MustCompile(`\b(?:Test|Benchmark|Fuzz)[A-Z]\w+|\bgo test\b|\b[0-9a-f]{7}\b`)
	for name, page := range manualPages(t, os.DirFS("..")) {
		for _, found := range internal.FindAllString(comment.ReplaceAllString(page, ""), -1) {
			if isNumber := strings.Trim(found, "0123456789") == ""; !isNumber && path.Dir(name) != "docs/dev" {
				t.Errorf("%s has %q, which belongs in docs/dev", name, found)
			}
		}
	}
}
