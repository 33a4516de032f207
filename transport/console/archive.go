package console

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"signalbox/appliance/config"
	"signalbox/appliance/kit/fault"
	"signalbox/appliance/kit/input"
	"signalbox/transport/api/shape"
)

// archiveRoutes are the pages of the archive. While it is turned off, each of them says so.
func archiveRoutes() []route {
	all := slices.Concat(folderRoutes(), snapshotRoutes(), restoreRoutes(), largeChangeRoutes(),
		copyRoutes(), jobRoutes(), previewRoutes(), batchRoutes(), policyRoutes(), daemonRoutes(), daemonRouteRoutes())
	for i := range all {
		all[i].get, all[i].post = withArchive(all[i].get), withArchive(all[i].post)
	}
	return all
}

func withArchive(serve handler) handler {
	if serve == nil {
		return nil
	}
	return func(v *visit) (*page, error) {
		if !v.c.Archive {
			return &page{View: "archive-off", Title: "Archive", Status: http.StatusNotFound}, nil
		}
		v.namesFolders = true
		return serve(v)
	}
}

// archiveStyle is for the pages with a tree or a chart.
var archiveStyle = []string{"archive.css"}

// inArchive resolves a job, daemon or route.
func inArchive(kind string) resolver {
	return func(_ *visit, text string) string {
		return apiQuery("/archive/resolve", shape.ArchiveResolveQuery{Kind: kind, Text: text})
	}
}

// operates reports whether the visitor may act in the archive. All routes that its pages write to want the same right.
func (v *visit) operates() bool { return v.may(http.MethodPost, "/jobs") }

// ifOperates leaves the buttons to those who may press them.
func (v *visit) ifOperates(actions ...action) []action {
	if !v.operates() {
		return nil
	}
	return actions
}

// archiveDialog is a dialog for those who may act in the archive.
func archiveDialog(path string, build func(*visit) (*form, error)) route {
	return dialog(path, func(v *visit) (*form, error) {
		if err := v.need(http.MethodPost, "/jobs"); err != nil {
			return nil, err
		}
		return build(v)
	})
}

// pageUpTo is the list of a route that answers with more than its rows.
func pageUpTo[T any](v *visit, rows []T, next *string) list[T] {
	l := list[T]{Items: rows}
	if v.value("cursor") != "" {
		l.First = v.hereWith()
	}
	if next != nil {
		l.Next = v.hereWith("cursor", *next)
	}
	return l
}

// countTabs are a tab for all rows, and one for each value of a filter that has some.
func (v *visit) countTabs(filter string, values []string, counts func(string) int) []link {
	chosen := shape.VerdictLabel(v.value(filter))
	tabs := []link{{Label: "All", URL: v.hereWith(filter, "", "unsafe", ""), Current: chosen == "" && v.value("unsafe") == ""}}
	for _, value := range values {
		if n := counts(value); n > 0 || value == chosen {
			tabs = append(tabs, link{Label: capitalized(value) + " " + number(n),
				URL: v.hereWith(filter, value, "unsafe", ""), Current: value == chosen})
		}
	}
	if len(tabs) == 1 && tabs[0].Current {
		return nil
	}
	return tabs
}

// verdictTabs are countTabs with one tab for the verdicts that have the same name.
func (v *visit) verdictTabs(verdicts []string, counts map[string]int) []link {
	return v.countTabs("verdict", shape.VerdictLabels(verdicts), func(word string) int { return shape.CountVerdict(counts, word) })
}

// daemonChoices are the daemons by name, with their ids as values.
func (v *visit) daemonChoices() (choices []option, err error) {
	var daemons []shape.Daemon
	err = v.get("/daemons", &daemons)
	for _, d := range daemons {
		choices = append(choices, option{Value: d.ID, Label: d.Name})
	}
	return choices, err
}

// nameToType is as much of a name as one can ask somebody with a phone to type.
func nameToType(name string) string {
	if runes := []rune(name); len(runes) > 32 {
		return strings.TrimSpace(string(runes[:16]))
	}
	return name
}

// lineValues are the lines of a text area that are not empty.
func (v *visit) lineValues(name string) (lines []string) {
	for line := range strings.Lines(v.value(name)) {
		if line = strings.TrimSpace(line); line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// amounts reads the fields of a form that are numbers, and keeps the first mistake. An empty field is 0.
type amounts struct {
	v   *visit
	err error
}

func (a *amounts) read(name, rule string, parse func(string) error) {
	if text := a.v.value(name); text != "" && parse(text) != nil && a.err == nil {
		a.err = fault.Field(name, "must be %s", rule)
	}
}

func (a *amounts) whole(name string) (n int) {
	a.read(name, "a whole number", func(text string) (err error) { n, err = strconv.Atoi(text); return err })
	return n
}

// bytes reads a field with input.Size or input.Rate.
func (a *amounts) bytes(name string, parse func(string) (int64, error)) int64 {
	n, err := parse(cmp.Or(a.v.value(name), "0"))
	if err != nil && a.err == nil {
		a.err = fault.Field(name, "%v", err)
	}
	return n
}

// seconds rounds up, so that a short time never turns into none.
func (a *amounts) seconds(name string) int64 {
	var d time.Duration
	a.read(name, "a time such as 12h or 30d", func(text string) (err error) {
		if d, err = input.Duration(text); d < 0 {
			return strconv.ErrRange
		}
		return err
	})
	return int64((d + time.Second - 1) / time.Second)
}

// typedSize and typedSpan are what amounts reads back exactly.
func typedSize(n uint64) string {
	if n == 0 {
		return ""
	}
	return config.Size(n).String()
}

func typedSpan(seconds int64) string {
	for i, unit := range []int64{86400, 3600, 60} {
		if seconds > 0 && seconds%unit == 0 {
			return plain(seconds/unit) + "dhm"[i:i+1]
		}
	}
	return plain(seconds) + "s"
}

func hoursField(name, help string) field {
	return field{Name: name, Label: "Hours", Placeholder: "22:00-06:00", Help: help + " Leave empty for any time."}
}
