package cli

import (
	"context"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// Listing is what a list command does: check the limit, fetch rows, print them as JSON or as a table.
type Listing[T any] struct {
	Filters *Filters // nil for a list without the shared --limit
	Fetch   func(cmd *cobra.Command, args []string) (*Page[T], error)
	Header  []string
	Row     func(T) []string
	Show    func([]T) error // in place of Header and Row, for a table that is shared or has remarks
	// WhenEmpty returns the next step that a terminal gets below a table without rows; "" is none.
	WhenEmpty func(ctx context.Context) string
	// Incremental prints rows as SearchPages finds them, so they must need nothing that Fetch does afterwards.
	Incremental bool
}

// Page is the rows that a list command prints, and the cursor behind them.
type Page[T any] = shape.Page[Record[T]]

// RunList makes the RunE of a list command.
func RunList[T any](o *Options, l Listing[T]) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if l.Filters != nil {
			if err := l.Filters.CheckLimit(); err != nil {
				return err
			}
		}
		table := growingTable[T]{listing: l, options: o}
		if l.Incremental && !o.JSON {
			l.Filters.table = &table
		}
		p, err := l.Fetch(cmd, args)
		if err != nil {
			return err
		}
		if err := o.Print(PageDoc(p), func() error { return table.print(p.Items) }); err != nil {
			return err
		}
		SayMore(o, cmd, p)
		if len(p.Items) == 0 && l.WhenEmpty != nil && o.Stdio.IsTerminal && !o.JSON {
			if step := l.WhenEmpty(cmd.Context()); step != "" {
				o.Out.Say("%s", step)
			}
		}
		return nil
	}
}

// growingTable prints a list in parts.
type growingTable[T any] struct {
	listing Listing[T]
	options *Options
	printed int
}

// print takes all rows so far, and prints the new ones.
func (t *growingTable[T]) print(rows []Record[T]) error {
	if t.printed > 0 && t.printed == len(rows) {
		return nil
	}
	err := t.listing.table(t.options, &Page[T]{Items: rows[t.printed:]})
	t.printed, t.listing.Header = len(rows), nil
	return err
}

// ScanProgress returns a function that reports to a terminal, every two seconds, how far back a scan has come.
func (o *Options) ScanProgress(verb string) func(backTo *shape.Time) {
	var last time.Time
	return func(backTo *shape.Time) {
		if o.Stdio.IsTerminal && !o.JSON && o.Now().Sub(last) >= 2*time.Second {
			last = o.Now()
			o.Out.Say("%s back to %s; continuing (Ctrl-C stops)", verb, o.Out.Stamp(backTo))
		}
	}
}

// SayMore announces the rows that follow a table. A JSON document has next_cursor for that.
func SayMore[T any](o *Options, cmd *cobra.Command, p *Page[T]) {
	switch {
	case o.JSON || p.NextCursor == nil:
	case p.SearchedBackTo != nil:
		o.Out.Say("searched back to %s; continue with --cursor %s", o.Out.Stamp(p.SearchedBackTo), *p.NextCursor)
	case cmd.Flags().Lookup("cursor") != nil:
		o.Out.Say("%s, or continue with --cursor %s", moreRows, *p.NextCursor)
	default:
		o.Out.Say("%s", moreRows)
	}
}

const moreRows = "there are more; raise --limit"

// LimitRows applies --limit to a list that has no cursor, so it announces a cut with --json too.
func LimitRows[T any](o *Options, rows []Record[T], limit int) []Record[T] {
	if len(rows) > limit {
		o.Out.Say("%s", moreRows)
	}
	return rows[:min(len(rows), limit)]
}

func (l Listing[T]) table(o *Options, p *Page[T]) error {
	if l.Show != nil {
		return l.Show(Values(p.Items))
	}
	rows := make([][]string, len(p.Items))
	for i, r := range p.Items {
		rows[i] = l.Row(r.V)
	}
	return o.Out.Table(l.Header, rows)
}

// PageDoc is the JSON document of a list.
func PageDoc[T any](p *Page[T], more ...Document) Document {
	doc := Doc("items", NonNil(p.Items)).With("next_cursor", p.NextCursor).And(more...)
	if p.SearchedBackTo != nil {
		doc = doc.With("searched_back_to", p.SearchedBackTo)
	}
	return doc
}

// SearchPages is FetchPages for a list that takes partial=true: however long the search, no request of it runs out of time.
// Without --partial it goes on to the end, and shows its progress at a terminal.
func SearchPages[T any](ctx context.Context, o *Options, c Getter, path string, query url.Values, f *Filters) (*Page[T], error) {
	paging := shape.SearchQuery{Partial: true}
	paging.Cursor = f.Cursor
	maps.Copy(query, bind.Values(paging))
	progress := o.ScanProgress("searched")
	return readPages(ctx, c, path, query, f.Limit, func(soFar *Page[T]) (goOn bool, err error) {
		if f.partial {
			return false, nil
		}
		if table, ok := f.table.(*growingTable[T]); ok && len(soFar.Items) > 0 {
			err = table.print(soFar.Items)
		}
		progress(soFar.SearchedBackTo)
		return true, err
	})
}

// FetchPages reads a paged route from --cursor on, up to --limit.
func FetchPages[T any](ctx context.Context, c Getter, path string, query url.Values, f *Filters) (*Page[T], error) {
	maps.Copy(query, bind.Values(shape.PageQuery{Cursor: f.Cursor}))
	rows, next, err := List[T](ctx, c, path, query, f.Limit)
	return &Page[T]{Items: rows, NextCursor: next}, err
}

// FetchAll reads a route that answers with all its rows at once.
func FetchAll[T any](ctx context.Context, c Getter, path string, query url.Values) (*Page[T], error) {
	p := &Page[T]{}
	return p, c.Get(ctx, path, query, &p.Items)
}

// OnePage is the page of rows that nothing follows.
func OnePage[T any](rows []Record[T], err error) (*Page[T], error) { return &Page[T]{Items: rows}, err }

// Getter is a client, or one bound to a project.
type Getter interface {
	Get(ctx context.Context, path string, query url.Values, out any) error
}

// List pages through a route until limit rows are there or no more exist. It returns the cursor after the last page.
func List[T any](ctx context.Context, c Getter, path string, query url.Values, limit int) ([]Record[T], *string, error) {
	p, err := readPages[T](ctx, c, path, query, limit, func(*Page[T]) (bool, error) { return true, nil })
	return p.Items, p.NextCursor, err
}

// readPages is List, and asks goOn after each page that the server has cut short. With an error the page is empty.
func readPages[T any](ctx context.Context, c Getter, path string, query url.Values, limit int, goOn func(*Page[T]) (bool, error)) (*Page[T], error) {
	const largestPage = 500
	all := &Page[T]{Items: []Record[T]{}}
	for len(all.Items) < limit {
		maps.Copy(query, bind.Values(shape.PageQuery{Cursor: Text(all.NextCursor), Limit: min(limit-len(all.Items), largestPage)}))
		var p Page[T]
		if err := c.Get(ctx, path, query, &p); err != nil {
			return &Page[T]{}, err
		}
		// A server that repeats its cursor, or sends one with an empty page for no reason, would keep us here for ever.
		repeated := all.NextCursor != nil && p.NextCursor != nil && *all.NextCursor == *p.NextCursor
		all.Items, all.NextCursor, all.SearchedBackTo = append(all.Items, p.Items...), p.NextCursor, p.SearchedBackTo
		more := len(p.Items) > 0
		if p.SearchedBackTo != nil {
			var err error
			if more, err = goOn(all); err != nil {
				return &Page[T]{}, err
			}
		}
		if p.NextCursor == nil || repeated || !more {
			break
		}
	}
	all.Items = all.Items[:min(len(all.Items), limit)]
	return all, nil
}

// Keep filters a list the server sends whole.
func Keep[T any](all []Record[T], match func(T) bool) []Record[T] {
	return slices.DeleteFunc(append([]Record[T]{}, all...), func(r Record[T]) bool { return !match(r.V) })
}

// NonNil makes an empty list marshal as [] and not as null.
func NonNil[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}
