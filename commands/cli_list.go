package commands

import (
	"context"
	"maps"
	"net/url"

	"github.com/spf13/cobra"

	"signalbox/transport/api/bind"
	"signalbox/transport/api/shape"
)

// listing is what a list command does: check the limit, fetch rows, print them as JSON or as a table.
type listing[T any] struct {
	filters *filters // nil for a list without the shared --limit
	fetch   func(cmd *cobra.Command, args []string) (*page[T], error)
	header  []string
	row     func(T) []string
	show    func([]T) error // in place of header and row, for a table that is shared or has remarks
}

// page is the rows that a list command prints, and the cursor behind them.
type page[T any] = shape.Page[record[T]]

// runList makes the RunE of a list command.
func runList[T any](o *options, l listing[T]) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		if l.filters != nil {
			if err := l.filters.checkLimit(); err != nil {
				return err
			}
		}
		p, err := l.fetch(cmd, args)
		if err != nil {
			return err
		}
		if err := o.print(pageDoc(p), func() error { return l.table(o, p) }); err != nil {
			return err
		}
		sayMore(o, cmd, p)
		return nil
	}
}

// sayMore announces the rows that follow a table. A JSON document has next_cursor for that.
func sayMore[T any](o *options, cmd *cobra.Command, p *page[T]) {
	switch {
	case o.json || p.NextCursor == nil:
	case p.SearchedBackTo != nil:
		o.out.say("searched back to %s; continue with --cursor %s", o.out.stamp(p.SearchedBackTo), *p.NextCursor)
	case cmd.Flags().Lookup("cursor") != nil:
		o.out.say("%s, or continue with --cursor %s", moreRows, *p.NextCursor)
	default:
		o.out.say("%s", moreRows)
	}
}

const moreRows = "there are more; raise --limit"

// limitRows applies --limit to a list that has no cursor, so it announces a cut with --json too.
func limitRows[T any](o *options, rows []record[T], limit int) []record[T] {
	if len(rows) > limit {
		o.out.say("%s", moreRows)
	}
	return rows[:min(len(rows), limit)]
}

func (l listing[T]) table(o *options, p *page[T]) error {
	if l.show != nil {
		return l.show(values(p.Items))
	}
	rows := make([][]string, len(p.Items))
	for i, r := range p.Items {
		rows[i] = l.row(r.V)
	}
	return o.out.table(l.header, rows)
}

// pageDoc is the JSON document of a list.
func pageDoc[T any](p *page[T], more ...document) document {
	doc := newDoc("items", nonNil(p.Items)).with("next_cursor", p.NextCursor).and(more...)
	if p.SearchedBackTo != nil {
		doc = doc.with("searched_back_to", p.SearchedBackTo)
	}
	return doc
}

// searchPages is fetchPages for a list that takes partial=true: however long the search, no request of it runs out of time.
// Without --partial it goes on to the end, and tells somebody at a terminal why that takes a while.
func searchPages[T any](ctx context.Context, o *options, c getter, path string, query url.Values, f *filters) (*page[T], error) {
	paging := shape.SearchQuery{Partial: true}
	paging.Cursor = f.cursor
	maps.Copy(query, bind.Values(paging))
	tell := o.stdio.IsTerminal && !o.json
	return readPages[T](ctx, c, path, query, f.limit, func(searchedBackTo *shape.Time) bool {
		if tell && !f.partial {
			o.out.say("searched back to %s; continuing with older rows (--partial stops here)", o.out.stamp(searchedBackTo))
		}
		tell = false
		return !f.partial
	})
}

// fetchPages reads a paged route from --cursor on, up to --limit.
func fetchPages[T any](ctx context.Context, c getter, path string, query url.Values, f *filters) (*page[T], error) {
	maps.Copy(query, bind.Values(shape.PageQuery{Cursor: f.cursor}))
	rows, next, err := list[T](ctx, c, path, query, f.limit)
	return &page[T]{Items: rows, NextCursor: next}, err
}

// fetchAll reads a route that answers with all its rows at once.
func fetchAll[T any](ctx context.Context, c getter, path string, query url.Values) (*page[T], error) {
	p := &page[T]{}
	return p, c.get(ctx, path, query, &p.Items)
}

// onePage is the page of rows that nothing follows.
func onePage[T any](rows []record[T], err error) (*page[T], error) { return &page[T]{Items: rows}, err }

// getter is a client, or one bound to a project.
type getter interface {
	get(ctx context.Context, path string, query url.Values, out any) error
}

// list pages through a route until limit rows are there or no more exist. It returns the cursor after the last page.
func list[T any](ctx context.Context, c getter, path string, query url.Values, limit int) ([]record[T], *string, error) {
	p, err := readPages[T](ctx, c, path, query, limit, func(*shape.Time) bool { return true })
	return p.Items, p.NextCursor, err
}

// readPages is list, and asks goOn after each page that the server has cut short. With an error the page is empty.
func readPages[T any](ctx context.Context, c getter, path string, query url.Values, limit int, goOn func(*shape.Time) bool) (*page[T], error) {
	const largestPage = 500
	all := &page[T]{Items: []record[T]{}}
	for len(all.Items) < limit {
		maps.Copy(query, bind.Values(shape.PageQuery{Cursor: text(all.NextCursor), Limit: min(limit-len(all.Items), largestPage)}))
		var p page[T]
		if err := c.get(ctx, path, query, &p); err != nil {
			return &page[T]{}, err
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

// keep filters a list the server sends whole, up to limit rows.
func keep[T any](all []record[T], limit int, match func(T) bool) []record[T] {
	kept := []record[T]{}
	for _, r := range all {
		if len(kept) < limit && match(r.V) {
			kept = append(kept, r)
		}
	}
	return kept
}

// nonNil makes an empty list marshal as [] and not as null.
func nonNil[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}
