package redact

import (
	"strings"
	"testing"
)

func TestRepr(t *testing.T) {
	t.Parallel()
	r, err := New([]string{"^kdnr$"})
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		`(1, 'plain', None)`:                                           `(1, 'plain', None)`,
		`{'user': 'bob', 'password': 'it\'s, s3cret}'}`:                `{'user': 'bob', 'password': 'X'}`,
		`{'credentials': {'a': ['b', 'c']}, 'order': 7}`:               `{'credentials': 'X', 'order': 7}`,
		`({'api_key': 12345, 'kdnr': 'DE02'},)`:                        `({'api_key': 'X', 'kdnr': 'X'},)`,
		`{'token_count': 3, 'token_usage': ['a']}`:                     `{'token_count': 3, 'token_usage': 'X'}`,
		`{'dir': 'C:\', 'secret': 'abc'}`:                              `{'dir': 'C:\', 'secret': 'X'}`,
		`{'n': 1, 'private_key': 'cut off here...`:                     `{'n': 1, 'private_key': 'X'`,
		`('postgres://app:s3cret@db/shop',)`:                           `('postgres://app:X@db/shop',)`,
		`('ada.l+shop@example.co.uk', 'to: b@c.org.')`:                 `('X', 'to: X.')`,
		`{'password': 'a\', 'token': 'b, c', 'n': 1}`:                  `{'password': 'X', 'token': 'X', 'n': 1}`,
		`({'n': 1, 'password': 'a\'},)`:                                `({'n': 1, 'password': 'X'},)`,
		`{'password': 'a\', b', 'n': 1}`:                               `{'password': 'X', 'n': 1}`,
		`No such file: 'img/logo@2x.png'`:                              `No such file: 'img/logo@2x.png'`,
		`git@git.example.com:team/app.git celery@web1.example.com`:     `git@git.example.com:team/app.git celery@web1.example.com`,
		`josé@example.com иван@пример.рф 用户@例子.公司 ada@example.com.pdf`: `X X X X`,
		`请联系ada@example.com谢谢, ada@example.com...and`:                  `请联系X谢谢, X...and`,
		`('celery@vm', 'python@3.11/lib', '@example.com')`:             `('celery@vm', 'python@3.11/lib', '@example.com')`,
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
