package console

import (
	"cmp"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"signalbox/appliance/kit/input"
	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

const pageRows = 100

// list is one page of rows. Views put "newer" above its table and "pager" below.
type list[T any] struct {
	Items       []T
	First, Next string // URLs; empty on the first and on the last page
	Newer       int    // rows that came since the page was loaded
	MoreNewer   bool   // than were counted
	Pin         string // see pin.go
	Fresh       string // URL of this page with the newer rows

	SearchedBackTo *shape.Time // of a page that is short although older rows may match
}

// searchOf is listOf for a large list. Its first page comes at once, with what the newest rows hold. The pages after it are
// searched until they are full, so one click reaches the oldest row.
func searchOf[T any](v *visit, path string, filters url.Values) (list[T], error) {
	q := bind.Values(shape.SearchQuery{Partial: v.value("cursor") == ""})
	maps.Copy(q, filters)
	return listOf[T](v, path, q)
}

// listOf reads the page of a paged route that the visit's cursor names. A page has at most one such list.
func listOf[T any](v *visit, path string, filters url.Values) (list[T], error) {
	q := bind.Values(shape.PageQuery{Cursor: v.value("cursor"), Limit: pageRows})
	maps.Copy(q, filters)
	var l list[T]
	links := v.URL.Query()
	l.Fresh = withQuery(v.here(), links)
	if v.value("cursor") != "" {
		links.Del("cursor")
		l.First = withQuery(v.here(), links)
	}
	place, marks, _ := strings.Cut(v.pin, ".")
	p, err := readPinned[T](v, path, q, place)
	if err != nil {
		return l, err
	}
	if p.Pin == "" && l.First == "" && p.SearchedBackTo == nil {
		p.Page, err = readDownTo(marks, p.Page, func(cursor string, limit int) (more shape.Page[T], err error) {
			maps.Copy(q, bind.Values(shape.PageQuery{Cursor: cursor, Limit: limit}))
			err = v.get(withQuery(path, q), &more)
			return more, err
		})
		if err != nil {
			return l, err
		}
	}
	l.Items, marks = arrange(p.Items, marks)
	l.Pin, l.Newer, l.MoreNewer = p.Pin+"."+marks, p.Newer+len(p.Items)-len(l.Items), p.MoreNewer
	if l.SearchedBackTo = p.SearchedBackTo; p.NextCursor != nil {
		links.Set("cursor", *p.NextCursor)
		l.Next = withQuery(v.here(), links)
	}
	return l, nil
}

// firstRows is the address of the first rows of a list. filter is one of the API's query structs.
func firstRows(path string, filter any, limit int) string {
	q := bind.Values(filter)
	maps.Copy(q, bind.Values(shape.PageQuery{Limit: limit}))
	return withQuery(path, q)
}

// readPinned reads from a place on. When nothing is left there it reads from the top, so an empty list fills by itself.
func readPinned[T any](v *visit, path string, q url.Values, place string) (p shape.PinnedPage[T], err error) {
	maps.Copy(q, bind.Values(shape.PinQuery{Pin: cmp.Or(place, "now")}))
	if err = v.get(withQuery(path, q), &p); err == nil && len(p.Items) == 0 && place != "" {
		return readPinned[T](v, path, q, "")
	}
	return p, err
}

// filters are the inputs above a list. Their values are the page's query.
type filters struct {
	Action string
	Save   string // URL of the dialog that saves this view
	Fields []field
	Query  url.Values // for the API: only those that are set, with since=2h as a time
}

// AreMany reports whether the inputs take more than one line on a phone, which then folds them.
func (f filters) AreMany() bool {
	shown := slices.DeleteFunc(slices.Clone(f.Fields), func(f field) bool { return f.Kind == "hidden" })
	return len(shown) > 3
}

// filters fills the fields in from the query. A field's Value is its default.
func (v *visit) filters(fields ...field) filters {
	f := filters{Action: v.here(), Fields: fields, Query: url.Values{}}
	f.Save = query(v.url("views", "new"), "view", withQuery(v.here(), v.URL.Query()))
	for i := range fields {
		field := &fields[i]
		if v.Form.Has(field.Name) {
			field.Value = v.value(field.Name)
		}
		value := field.Value
		if value == "" {
			continue
		}
		field.offer(value)
		if ago, err := input.Duration(value); err == nil && (field.Name == "since" || field.Name == "until") {
			value = v.c.Clock.Now().Add(-ago).UTC().Format(time.RFC3339)
		}
		f.Query.Set(field.Name, value)
	}
	return f
}

// offer adds a value that was typed into the URL to the choices, so that the page shows the filter that it applies.
func (f *field) offer(value string) {
	if f.Kind == "select" && !slices.ContainsFunc(f.Options, func(o option) bool { return o.Value == value }) {
		f.Options = append(slices.Clone(f.Options), option{Value: value, Label: value})
	}
}

// oneOf is a filter with these choices and "Any".
func oneOf(name, label string, values ...string) field {
	return field{Name: name, Label: label, Kind: "select", Options: append([]option{{Label: "Any"}}, options(values...)...)}
}

func sinceFilter() field {
	return field{Name: "since", Label: "Time", Kind: "select", Options: []option{{Label: "Any time"},
		{Value: "10m", Label: "Last 10 minutes"}, {Value: "1h", Label: "Last hour"}, {Value: "24h", Label: "Last 24 hours"},
		{Value: "7d", Label: "Last 7 days"}, {Value: "30d", Label: "Last 30 days"}}}
}
