package celeryevent

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"signalbox/appliance/kit/rawjson"
)

var literals = map[string]string{
	`(6039,)`: `[6039]`, `()`: `[]`, `{}`: `{}`, `[7000]`: `[7000]`,
	`(-1, 1.0, 1e-07, None, True, False)`:        `[-1,1.0,1e-07,null,true,false]`,
	`{'a': [1, ('x',)], 'b': {'c': ''}}`:         `{"a":[1,["x"]],"b":{"c":""}}`,
	"('O\\'Brien', 'é \"x\"\n', 'a, b', '(1,)')": `["O'Brien","é \"x\"\n","a, b","(1,)"]`,
}

var refusedLiterals = map[error][]string{
	ErrCut: {``, `(1, ...)`, `('a long...',)`, `([[[...]]],)`, `({'a': {'b': {...}}},)`, `(12...,)`, `(1, 'a`, `(1, 2`, `{'ke...': 1}`},
	ErrNotLiteral: {`(1, Decimal('12.50'))`, `(datetime.date(2027, 1, 31),)`, `(b'x',)`, `({1, 2},)`, `({'a', 'b'},)`, `({1: 2},)`, `(nan,)`,
		`(-inf,)`, `(<secret>,)`, `("x",)`, `(1)`, `(1, )`, `(1,2)`, `[1, ]`, `(007,)`, `(1/2,)`, `((1+2j),)`, `{'a': 1, 'a': 2}`, `(1,) `,
		`(Nones,)`, `(99999999999999999999,)`, `(1e+999,)`, strings.Repeat("[", 99)},
	ErrAmbiguous: {`('C:\new',)`, `('a\', 'b')`, `('a\',)`, "('\uFFFD',)", "('\xff',)"},
}

func TestLiterals(t *testing.T) {
	for text, want := range literals {
		if got, err := LiteralToJSON(text); string(got) != want {
			t.Errorf("%s: %s, %v", text, got, err)
		}
	}
	for want, texts := range refusedLiterals {
		for _, text := range texts {
			if got, err := LiteralToJSON(text); !errors.Is(err, want) {
				t.Errorf("%s: %s, %v; want %v", text, got, err, want)
			}
		}
	}
}

func FuzzLiteral(f *testing.F) {
	for text := range literals {
		f.Add(text, `a\`)
	}
	for _, texts := range refusedLiterals {
		for _, text := range texts {
			f.Add(text, `', '`)
		}
	}
	quote := func(s string) string { return "'" + strings.ReplaceAll(s, "'", `\'`) + "'" } // as Celery does
	f.Fuzz(func(t *testing.T, a, b string) {
		if got, err := LiteralToJSON(a); err == nil && !rawjson.Valid(got) {
			t.Errorf("%q became %q", a, got)
		}
		text := "(" + quote(a) + ", " + quote(b) + ")"
		want, _ := json.Marshal([]string{a, b})
		if got, err := LiteralToJSON(text); err == nil && string(got) != string(want) {
			t.Errorf("%q became %s, want %s", text, got, want)
		}
		cut := text[:len(a)%len(text)]
		if got, err := LiteralToJSON(cut); err == nil {
			t.Errorf("%q became %s", cut, got)
		}
	})
}
