package words

import (
	"slices"
	"strings"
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
		{`"Müller"`, `Muller`, true},
		{`"Mu\u0308ller"`, `MÜLLER`, true},
		{`"Łódź Straße"`, `lodz strasse`, true},
		{`"2026-06-02T10:00:00"`, "2026-06-02", true},
		{`"2026-06-02T10:00:00"`, "2026-06-02T1*", true},
		{`"2026-06-02T10:00:00"`, "2026-06-02T*", true},
		{`"주문 90417번"`, "90417", true},
		{`"결제가 실패했습니다"`, "결제", true},
		{`"\u1100\u1167\u11af\u110c\u1166"`, "결제", true},
		{`"결제"`, "겨", false},
		{`"ユーザーID"`, "ユーザー", true},
		{`"ユーザーID"`, "id", true},
		{`"ﾕｰｻﾞｰ１２３"`, "ユーザー 123", true},
		{`"ユーザー"`, "ユーサー", false},
		{`"مُحَمَّد"`, "محمد", true},
		{`"заказ№5 на 120руб"`, "120 руб", true},
		{`"Acme™"`, "acme", true},
		{`"{\"m\": \"one\\ntwo\"}"`, "two", true},
		{`"C:\\new"`, "new", true},
		{`"काम"`, `कम`, false},
		{`"card expired"`, `card -expired`, false},
		{`"card stolen"`, `card -expired`, true},
		{`"card stolen"`, `-"card expired"`, true},
		{`"card stolen"`, `"stolen card"`, false},
		{`"card stolen"`, `“stolen card”`, false},
		{`"card stolen"`, `stolen AND card`, true},
		{`[169501]`, `169500 OR 169501`, true},
		{`[169501]`, `card 169500 OR 169501`, false},
		{`[169501]`, `16950*`, true},
		{`[169501]`, `6950*`, false},
		{`[169501]`, `"16950*"`, false},
		{`["3f1c2d4e-1042-4B7E-9058-5a1d0d1b7f10"]`, `1042 OR 9058`, false},
		{`["3f1c2d4e-1042-4B7E-9058-5a1d0d1b7f10"]`, `3F1C2D4E-1042-4b7e-9058-5a1d0d1b7f10 3f1c2d4e -"1042"`, true},
		{`["order-1042-2026-0001-7"]`, `1042 2026`, true},
		{`[-5]`, `"-5"`, true},
		{`[5]`, `-"5"`, false},
		{`{"a":"","b":"c d"}`, `{"a": "", "b": "c d"}`, true},
		{`"push --force - a -> b (1)"`, `push --force - a -> b (1)`, true},
		{`"NOT NULL"`, `"NOT NULL"`, true},
		{`[169501]`, `*695*`, true},
		{`[169501]`, `*9*`, true},
		{`[169501]`, `*695`, false},
		{`[169501]`, `-*501`, false},
		{`[129.9]`, `129.90`, true},
		{`[129.0]`, `129.00`, true},
		{`"129.90"`, `129.9`, true},
		{`[129.09]`, `129.90`, false},
		{`[3.1]`, `"3.10"`, false},
		{`"10.0.0.1"`, `10.0.0.10`, false},
		{`[7]`, "name-7", false},
	} {
		text := Text(nil).Append("name").AppendJSON(c.json).AppendUnescaped(c.json, true)
		q, err := Parse(c.search)
		if err != nil || q.Matches(text) != c.want {
			t.Errorf("%s in %s (%q): want %v", c.search, c.json, text, c.want)
		}
	}
}

func TestUnsupportedSyntax(t *testing.T) {
	for search, want := range map[string]string{`"a b`: "not closed", "code -9": "ambiguous", "a NOT b": "-word", "a|b": "use OR", ".*a": "end of a word",
		"a*b": "end of a word", "a OR": "each side", "OR a": "each side", "(a b) OR c": "parentheses", "-(a b)": "one word", "n>5": "comparisons",
		"state:failure": "filters", "args:1234": "name of the field", "*": "a letter", " ": "a letter"} {
		if _, err := Parse(search); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", search, err, want)
		}
	}
}

func TestNoSearchRevealsMaskedWords(t *testing.T) {
	masked := func() Text { return Text(nil).Append("redacted") }
	for _, search := range []string{"hun*", "-hun*", "*unt*", "redacted OR hun*"} {
		q, err := Parse(search)
		if err != nil || q.MatchesMasked(Text(nil).Append("hunter2"), masked) != q.MatchesMasked(Text(nil).Append("other"), masked) {
			t.Errorf("%s depends on the secret (%v)", search, err)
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
	f.Add("a bü cd", `-x "a bu" OR bu-c* -"y"*`)
	f.Add("ab cd ef", "*b-cd-e* *d *c* **")
	f.Fuzz(func(t *testing.T, field, search string) {
		text := Text(nil).AppendJSON(field)
		stored := slices.Collect(text.Hashes())
		q, _ := Parse(search) // empty after an error
		for _, term := range slices.Concat(q...) {
			for _, hash := range term.Hashes() {
				if (Query{{term}}).Matches(text) && !slices.Contains(stored, hash) {
					t.Fatalf("the index would miss %q in %q", term.phrase, text)
				}
			}
		}
	})
}
