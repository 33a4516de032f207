// Package optional converts between the two ways to say "none": Go's zero value, and the nil pointer that is null in JSON and SQL.
package optional

// Of points at v, or is nil for the zero value.
func Of[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return new(v) // not &v, which would allocate for the zero value too
}

// Value is what p points at, or the zero value for nil.
func Value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}
