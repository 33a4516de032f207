package store

import (
	"cmp"
	"errors"
	"slices"
	"testing"
)

func TestLocalIsOnePerTypeAndTransaction(t *testing.T) {
	t.Parallel()
	db := openTest(t, nil)
	refused := errors.New("refused")
	for _, c := range []struct{ body, end error }{{}, {body: refused}, {end: refused}, {}} {
		err := db.Update(t.Context(), "gather", func(tx *Tx) error {
			Local[int](tx)
			for _, part := range []string{"a", "b"} {
				name, fresh := Local[string](tx)
				if fresh {
					tx.AtEnd(func() error { return cmp.Or(insert(*name)(tx), c.end) })
				}
				*name += part
			}
			return c.body
		})
		if !errors.Is(err, cmp.Or(c.body, c.end)) {
			t.Errorf("%+v: %v", c, err)
		}
	}
	if names := itemNames(t, db); !slices.Equal(names, []string{"ab", "ab"}) {
		t.Errorf("stored %v", names)
	}
}
