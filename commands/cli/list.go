package cli

import (
	"context"
	"maps"
	"net/url"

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
		p, err := l.Fetch(cmd, args)
		if err != nil {
			return err
		}
		if err := o.Print(PageDoc(p), func() error { return l.table(o, p) }); err != nil {
			return err
		}
		SayMore(o, cmd, p)
		return nil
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
// Without --partial it goes on to the end, and tells somebody at a terminal why that takes a while.
func SearchPages[T any](ctx context.Context, o *Options, c Getter, path string, query url.Values, f *Filters) (*Page[T], error) {
	paging := shape.SearchQuery{Partial: true}
	paging.Cursor = f.Cursor
	maps.Copy(query, bind.Values(paging))
	tell := o.Stdio.IsTerminal && !o.JSON
	return readPages[T](ctx, c, path, query, f.Limit, func(searchedBackTo *shape.Time) bool {
		if tell && !f.partial {
			o.Out.Say("searched back to %s; continuing with older rows (--partial stops here)", o.Out.Stamp(searchedBackTo))
		}
		tell = false
		return !f.partial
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
	p, err := readPages[T](ctx, c, path, query, limit, func(*shape.Time) bool { return true })
	return p.Items, p.NextCursor, err
}

// readPages is List, and asks goOn after each page that the server has cut short. With an error the page is empty.
func readPages[T any](ctx context.Context, c Getter, path string, query url.Values, limit int, goOn func(*shape.Time) bool) (*Page[T], error) {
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
			more = goOn(p.SearchedBackTo)
		}
		if p.NextCursor == nil || repeated || !more {
			break
		}
	}
	all.Items = all.Items[:min(len(all.Items), limit)]
	return all, nil
}

// Keep filters a list the server sends whole, up to limit rows.
func Keep[T any](all []Record[T], limit int, match func(T) bool) []Record[T] {
	kept := []Record[T]{}
	for _, r := range all {
		if len(kept) < limit && match(r.V) {
			kept = append(kept, r)
		}
	}
	return kept
}

// NonNil makes an empty list marshal as [] and not as null.
func NonNil[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}
