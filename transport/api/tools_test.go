package api

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestToolsNameReadingRoutesAndEveryExplain(t *testing.T) {
	t.Parallel()
	used := map[string]bool{}
	for _, tool := range New(Services{}, Options{}).Tools() {
		filters := map[string]string{}
		for _, k := range tool.kinds {
			for id := range strings.FieldsSeq(k.list + " " + k.get) {
				if used[id] = true; tool.routes[id].method != http.MethodGet {
					t.Errorf("%s: %s is no GET route", tool.Name, id)
				}
			}
			for name := range strings.FieldsSeq(k.filters) {
				schema := string(encoded(k.arguments(tool.routes[cmp.Or(k.list, k.get)])[name]))
				if schema == "null" || schema != cmp.Or(filters[name], schema) {
					t.Errorf("%s: the filter %s is not in its route, or differs between two kinds", tool.Name, name)
				}
				filters[name] = schema
			}
		}
	}
	for _, rt := range routes() {
		if strings.HasSuffix(rt.path, "/explain") && !used[rt.id] {
			t.Errorf("the tool explain lacks %s", rt.id)
		}
	}
}

func TestShortenFitsAndMarksItsCuts(t *testing.T) {
	t.Parallel()
	long, wide := strings.Repeat("é\x01\"<", 2000), map[string]int{}
	var deep any = long
	for i := range 1000 {
		wide[strconv.Itoa(i)], deep = i, []any{deep}
	}
	for name, v := range map[string]any{"text": long, "numbers": make([]int, 5000), "texts": []string{long, long}, "wide": wide, "deep": deep,
		"key": map[string]int{long: 1}, "number": json.Number(strings.Repeat("1", 5000))} {
		for _, budget := range []int{markBytes, 100, 333, 4000} {
			got := shorten(encoded(map[string]any{"a": v, "b": v, "id": "kept"}), budget, shortenDepth)
			if len(got) > budget || !json.Valid(got) || !utf8.Valid(got) || !strings.Contains(string(got), "[cut: ") ||
				budget > 300 && !strings.Contains(string(got), `"id":"kept"`) {
				t.Errorf("%s in %d bytes: %d: %s", name, budget, len(got), got)
			}
		}
	}
}
