package console

import (
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	taskwords "signalbox/appliance/agent/task/words"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// The Tasks page has one search box. What is typed there leads to a URL with the filter words or search, so that its exports,
// its bulk retry and its command line select the same tasks.

const searchBox = "q"

var (
	partOfAnID  = regexp.MustCompile(`(?i)^[0-9a-f]{8}(-[0-9a-f]*)*$`)
	shortOption = regexp.MustCompile(`(^|\s)-\pL(\s|$)`) // as in pg_dump -h db
	quoteMarks  = strings.NewReplacer(`"`, "'", "“", "'", "”", "'", "„", "'")
)

// reading is one way to understand what was typed.
type reading struct{ filter, text string }

// readingsOf returns the ways to understand a text, best first, and the one that stands if none has a recent match.
func readingsOf(text string) (all []reading, otherwise reading) {
	asWords, asPart := reading{"words", text}, reading{"search", text}
	asPasted := reading{"words", `"` + quoteMarks.Replace(text) + `"`}
	_, err := taskwords.Parse(text)
	switch {
	case partOfAnID.MatchString(text) && strings.Trim(text, "0123456789") != "":
		return []reading{asPart, asWords}, asPart
	case err != nil || shortOption.MatchString(text):
		return nil, asPasted
	case strings.Contains(text, " -"):
		return []reading{asWords, asPasted}, asWords
	case !strings.ContainsAny(text, ` "*`):
		return []reading{asWords, asPart}, asWords
	}
	return nil, asWords
}

// searchTasks leads from the search box to the first reading that finds a task under the other filters.
func (v *visit) searchTasks(others url.Values) (*page, error) {
	text := v.value(searchBox)
	if text == "" {
		return goTo(v.hereWith(searchBox, "")), nil
	}
	all, chosen := readingsOf(text)
	for _, r := range all {
		q := bind.Values(shape.TasksQuery{Brief: true, SearchQuery: shape.SearchQuery{Partial: true}})
		maps.Copy(q, inAPIWords(others))
		q.Del("sort")
		q.Set("limit", "1")
		q.Set(r.filter, r.text)
		var found shape.Page[shape.TaskBrief]
		if err := v.get(withQuery(v.api("tasks"), q), &found); err == nil && len(found.Items) > 0 { // the page will show an error
			chosen = r
			break
		}
	}
	return goTo(v.hereWith(searchBox, "", chosen.filter, chosen.text)), nil
}

// withSearchBox shows the first of the text filters in the box. Any other has a field only if a link has set it.
func withSearchBox(f filters) filters {
	box := field{Name: searchBox, Label: "Search", Kind: "search", Placeholder: "ID, name or any text"}
	f.Fields = slices.DeleteFunc(f.Fields, func(x field) bool {
		if box.Value == "" && (x.Name == "words" || x.Name == "search") {
			box.Value = x.Value
			return true
		}
		return x.Kind == "search" && x.Value == ""
	})
	f.Fields = slices.Insert(f.Fields, 0, box)
	return f
}
