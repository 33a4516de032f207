package api

import (
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"signalbox/appliance/kit/optional"
	"signalbox/transport/api/shape"
)

// maybe is a time that may be absent.
func maybe(t *time.Time) *shape.Time {
	if t == nil {
		return nil
	}
	s := shape.Time(*t)
	return &s
}

// maybeID is an id that may be absent.
func maybeID(id *uuid.UUID) *string {
	if id == nil {
		return nil
	}
	return optional.Of(id.String())
}

// idOrNull is null for the zero id.
func idOrNull(id uuid.UUID) *string {
	if id == uuid.Nil {
		return nil
	}
	return maybeID(&id)
}

// texts is a list that is never null.
func texts(s []string) []string {
	if s == nil {
		return []string{}
	}
	return s
}

// sortBy sorts rows by a text of theirs.
func sortBy[T any](rows []T, key func(*T) string) {
	slices.SortFunc(rows, func(x, y T) int { return strings.Compare(key(&x), key(&y)) })
}
