package snapshot

import (
	"crypto/sha256"
	"math/rand/v2"
	"slices"
	"testing"

	"signalbox/appliance/archive/snapshot/table"
)

func FuzzPage(f *testing.F) {
	page := []byte{entriesPage}
	for _, e := range []Entry{{Name: "a", Kind: File, Hash: Hash{1}, Size: 5, LinkGroup: 7, Attrs: Attrs{Mode: 0o644, MtimeSec: -1}},
		{Name: "b", Kind: Directory}, {Name: "c", Kind: Symlink, Target: "a"}} {
		page = appendEntry(page, &e)
	}
	f.Add(page)
	f.Add(page[:len(page)-1])
	f.Add(append([]byte{indexPage}, make([]byte, 64)...))
	f.Fuzz(func(t *testing.T, page []byte) {
		trees, tree := newForest(t.Context(), nil, ""), Hash(sha256.Sum256(page))
		trees.made[tree] = string(page)
		_ = eachName(string(page), func(Hash) error { return nil }, nil)
		if trees.validate(Hash{}, tree) != nil {
			return
		}
		written, err := trees.merge("", tree, Hash{}, func(_ string, e, _ *Entry) (*Entry, error) { return e, nil })
		if err == nil {
			err = trees.compare("", tree, written, func(path string, was, is *Entry) error {
				t.Errorf("%s: %+v is written as %+v", path, was, is)
				return nil
			})
		}
		if err != nil {
			t.Error(err)
		}
	})
}

func TestATableAgreesWithAMap(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var rows table.Table[int]
	want := map[key][]int{} // the newest first
	for i := range 20_000 {
		k := key{byte(random.IntN(256)), byte(random.IntN(8)), 0, 0, byte(random.IntN(2))}
		if random.IntN(3) > 0 {
			rows.Add(k, i)
			want[k] = slices.Insert(want[k], 0, i)
		} else if value, ok := rows.Pop(k); ok != (len(want[k]) > 0) || ok && value != want[k][0] {
			t.Fatalf("popped %d, %v of %v", value, ok, want[k])
		} else if ok {
			want[k] = want[k][1:]
		}
		wantEqual(t, "values", slices.Collect(rows.Values(k)), want[k]...)
	}
}
