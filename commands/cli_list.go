package commands

import (
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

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
		switch {
		case err != nil:
			return err
		case o.json:
			return printPage(o, p)
		case l.show != nil:
			return l.show(values(p.Items))
		}
		rows := make([][]string, len(p.Items))
		for i, r := range p.Items {
			rows[i] = l.row(r.V)
		}
		return o.out.table(l.header, rows)
	}
}

// printPage writes the JSON document of a list.
func printPage[T any](o *options, p *page[T], more ...field) error {
	return o.out.document(append([]field{{"items", nonNil(p.Items)}, {"next_cursor", p.NextCursor}}, more...)...)
}

// fetchPages reads a paged route from --cursor on, up to --limit.
func fetchPages[T any](ctx context.Context, c getter, path string, query url.Values, f *filters) (*page[T], error) {
	setNonEmpty(query, "cursor", f.cursor)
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
	const largestPage = 500
	rows := []record[T]{}
	var cursor *string
	for len(rows) < limit {
		query.Set("limit", fmt.Sprint(min(limit-len(rows), largestPage)))
		if cursor != nil {
			query.Set("cursor", *cursor)
		}
		var p page[T]
		if err := c.get(ctx, path, query, &p); err != nil {
			return nil, nil, err
		}
		rows = append(rows, p.Items...)
		// A server that repeats its cursor, or sends one with an empty page, would keep us here for ever.
		repeated := cursor != nil && p.NextCursor != nil && *cursor == *p.NextCursor
		cursor = p.NextCursor
		if cursor == nil || repeated || len(p.Items) == 0 {
			break
		}
	}
	if len(rows) > limit {
		rows = rows[:limit]
	}
	return rows, cursor, nil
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
