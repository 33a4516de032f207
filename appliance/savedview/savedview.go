// Package savedview keeps the pages of the console that a principal has given a name, with their filters.
package savedview

import (
	"context"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"signalbox/appliance/kit/fault"
	"signalbox/store"
)

const (
	maxViews   = 30   // of one principal: all are in the side bar
	maxName    = 60   // characters
	maxAddress = 2000 // bytes
)

// View is a named page.
type View struct {
	Name    string
	Address string // path and query below the console's base
}

// Service keeps the views. Safe for concurrent use.
type Service struct{ st store.Lane }

// New returns the service.
func New(st store.Lane) *Service { return &Service{st} }

// List returns a principal's views by name.
func (s *Service) List(ctx context.Context, principal string) ([]View, error) {
	return store.Get(ctx, s.st, func(tx store.Reader) ([]View, error) { return selectViews(tx, principal) })
}

// Save adds a view. To save the same again changes nothing; a name that stands for another page is refused.
func (s *Service) Save(ctx context.Context, principal string, v View) error {
	v.Name = strings.TrimSpace(v.Name)
	if n := utf8.RuneCountInString(v.Name); n < 1 || n > maxName || !utf8.ValidString(v.Name) || strings.ContainsFunc(v.Name, unicode.IsControl) {
		return fault.Field("name", "must be one line of 1 to %d characters", maxName)
	}
	if len(v.Address) > maxAddress {
		return fault.Field("address", "must have at most %d bytes", maxAddress)
	}
	return s.st.Update(ctx, "view.save", func(tx *store.Tx) error {
		views, err := selectViews(tx, principal)
		switch {
		case err != nil || slices.Contains(views, v):
			return err
		case slices.ContainsFunc(views, func(other View) bool { return other.Name == v.Name }):
			return fault.Field("name", "is taken by another of your views")
		case len(views) >= maxViews:
			return fault.New(fault.Conflict, "you have %d saved views already: remove one first", maxViews)
		}
		return insertView(tx, principal, v)
	})
}

// Remove deletes a view, if the principal has one of that name.
func (s *Service) Remove(ctx context.Context, principal, name string) error {
	return s.st.Update(ctx, "view.remove", func(tx *store.Tx) error { return deleteView(tx, principal, name) })
}
