package redact

import (
	"strings"
	"testing"
)

func TestRepr(t *testing.T) {
	t.Parallel()
	r, err := New([]string{"^iban$"})
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		`(1, 'plain', None)`:                               `(1, 'plain', None)`,
		`{'user': 'bob', 'password': 'it\'s, s3cret}'}`:    `{'user': 'bob', 'password': 'X'}`,
		`{'credentials': {'a': ['b', 'c']}, 'order': 7}`:   `{'credentials': 'X', 'order': 7}`,
		`({'api_key': 12345, 'iban': 'DE02'},)`:            `({'api_key': 'X', 'iban': 'X'},)`,
		`{'token_count': 3, 'token_usage': ['a']}`:         `{'token_count': 3, 'token_usage': 'X'}`,
		`{'dir': 'C:\', 'secret': 'abc'}`:                  `{'dir': 'C:\', 'secret': 'X'}`,
		`{'n': 1, 'private_key': 'cut off here...`:         `{'n': 1, 'private_key': 'X'`,
		`('postgres://app:s3cret@db/shop',)`:               `('postgres://app:X@db/shop',)`,
		`('ada.l+shop@example.co.uk', 'to: b@c.org.')`:     `('X', 'to: X.')`,
		`('celery@vm', 'python@3.11/lib', '@example.com')`: `('celery@vm', 'python@3.11/lib', '@example.com')`,
	} {
		if got := strings.ReplaceAll(r.Repr(text), Mask, "X"); got != want {
			t.Errorf("%s: %s, want %s", text, got, want)
		}
	}
}

func FuzzRepr(f *testing.F) {
	f.Add(`{'a': ('b@c.de', {'password': "x\"", 'tokens': [`)
	var r Redactor
	f.Fuzz(func(t *testing.T, rest string) {
		const secret = "Zq8s3cretZq8"
		if got := r.Repr(`{'password': '` + secret + `', 'next': ` + rest); strings.Count(got, secret) > strings.Count(rest, secret) {
			t.Fatal(got)
		}
	})
}
