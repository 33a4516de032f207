package words

import (
	"slices"
	"testing"
)

func TestMatches(t *testing.T) {
	for _, c := range []struct {
		json, search string
		want         bool
	}{
		{`{"order_id":81723}`, "81723", true},
		{`{"order_id":81723}`, "81723 Order", true},
		{`{"order_id":81723}`, "8172", false},
		{`{"order_id":81723}`, "order 5", false},
		{`["ada@example.com"]`, "ADA@example.com", true},
		{`["ada@b.com","c@example.com"]`, "ada@example.com", false},
		{`"one\ntwo"`, "two", true},
		{`"C:\\temp"`, `c:\temp`, true},
		{`"J\u00f6rg"`, "JÖRG", true},
		{`"{\"to\": \"J\\u00f6rg\"}"`, "jörg", true},
		{`"ΟΔΟΣ"`, "οδος", true},
		{`"新订单81723"`, "订单 81723", true},
		{`"\ud842\udfb7"`, "𠮷", true},
		{`[7]`, "name-7", false},
	} {
		text := Text(nil).Append("name").AppendJSON(c.json)
		if Parse(c.search).Matches(text) != c.want {
			t.Errorf("%s in %s (%q): want %v", c.search, c.json, text, c.want)
		}
	}
}

func TestStoredHashesDoNotChange(t *testing.T) {
	got := slices.Collect(Text(nil).Append("123456789, A").Hashes())
	if !slices.Equal(got, []uint32{0xcbf43926, 0xe8b7be43}) {
		t.Errorf("%x", got)
	}
}

func FuzzAMatchHasItsHashes(f *testing.F) {
	f.Add(`"J\u00f6rg \ud842\udfb7 a-b\`, "a-b")
	f.Fuzz(func(t *testing.T, field, search string) {
		text := Text(nil).AppendJSON(field)
		stored := slices.Collect(text.Hashes())
		for _, phrase := range Parse(search) {
			for hash := range phrase.Hashes() {
				if (Query{phrase}).Matches(text) && !slices.Contains(stored, hash) {
					t.Fatalf("the index would miss %q in %q", phrase, text)
				}
			}
		}
	})
}
