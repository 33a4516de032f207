package access

import (
	"context"
	"slices"

	"github.com/google/uuid"
)

const (
	minIDPrefix = 4  // hex digits: fewer would match too much to be meant
	MaxResolved = 10 // ids in one answer
)

// IDRange returns the lowest and the highest UUID that start with the hex digits of the prefix, in which hyphens are
// ignored; ok is false for fewer than 4 digits, more than 32, or another character.
func IDRange(prefix string) (low, high uuid.UUID, ok bool) {
	n := 0
	for i := range len(high) {
		high[i] = 0xff
	}
	for _, c := range []byte(prefix) {
		var v byte
		switch {
		case c == '-':
			continue
		case '0' <= c && c <= '9':
			v = c - '0'
		case 'a' <= c && c <= 'f':
			v = c - 'a' + 10
		case 'A' <= c && c <= 'F':
			v = c - 'A' + 10
		default:
			return uuid.Nil, uuid.Nil, false
		}
		if n == 2*len(low) {
			return uuid.Nil, uuid.Nil, false
		}
		if n%2 == 0 {
			low[n/2], high[n/2] = v<<4, v<<4|0x0f
		} else {
			low[n/2] |= v
			high[n/2] = low[n/2]
		}
		n++
	}
	return low, high, n >= minIDPrefix
}

// ResolveAPIKeys returns the ids of keys that the principal may see and that start with the prefix; at most 10.
func (d *Directory) ResolveAPIKeys(ctx context.Context, who Principal, prefix string) ([]uuid.UUID, error) {
	low, high, ok := IDRange(prefix)
	if !ok {
		return nil, nil
	}
	keys, err := d.ListAPIKeys(ctx, who)
	compare := func(a, b uuid.UUID) int { return slices.Compare(a[:], b[:]) }
	var out []uuid.UUID
	for _, k := range keys {
		if compare(low, k.ID) <= 0 && compare(k.ID, high) <= 0 {
			out = append(out, k.ID)
		}
	}
	slices.SortFunc(out, compare)
	return out[:min(len(out), MaxResolved)], err
}
