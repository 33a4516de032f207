package argument

import (
	"strings"
	"testing"
)

func TestUnmaskNeverGuesses(t *testing.T) {
	const accounts, realAccounts = `[{"user":"a","pwd":M},{"user":"b","pwd":M}]`, `[{"user":"a","pwd":1},{"user":"b","pwd":2}]`
	const options, realOptions = `["--password",M,"--token",M]`, `["--password","1","--token","2"]`
	for _, c := range []struct{ name, shown, real, edited, want string }{
		{"another member", `{"n":1,"pwd":M}`, `{"n":1,"pwd":[7]}`, `{"pwd":M,"n":2}`, `{"n":2,"pwd":[7]}`},
		{"new secret", `{"pwd":M}`, `{"pwd":1}`, `{"pwd":2}`, `{"pwd":2}`},
		{"renamed", `{"pwd":M}`, `{"pwd":1}`, `{"note":M}`, ``},
		{"escaped mask", `{}`, `{}`, `{"pwd":"\u005bREDACTED]"}`, ``},
		{"other host", `["x://a:[REDACTED]@db"]`, `["x://a:1@db"]`, `["x://a:[REDACTED]@other"]`, ``},
		{"inserted before", `["x://a:[REDACTED]@db"]`, `["x://a:1@db"]`, `[0,"x://a:[REDACTED]@db"]`, `[0,"x://a:1@db"]`},
		{"first removed", accounts, realAccounts, `[{"user":"b","pwd":M}]`, `[{"pwd":2,"user":"b"}]`},
		{"one edited", accounts, realAccounts, `[{"user":"a","pwd":M},{"user":"c","pwd":M}]`, `[{"pwd":1,"user":"a"},{"pwd":2,"user":"c"}]`},
		{"removed and edited", accounts, realAccounts, `[{"user":"c","pwd":M}]`, ``},
		{"options swapped", options, realOptions, `["--token",M,"--password",M]`, ``},
		{"option removed", options, realOptions, `["--token",M]`, ``},
		{"secret in a key", `{"x://a:[REDACTED]@db":1}`, `{"x://a:1@db":1}`, `{"x://a:[REDACTED]@db":2}`, ``},
	} {
		masks := func(text string) []byte { return []byte(strings.ReplaceAll(text, "M", `"[REDACTED]"`)) }
		whole, ok := Unmask(masks(c.edited), masks(c.shown), []byte(c.real))
		if ok {
			whole, _ = Values{"args": whole}.Into([]byte("{}"))
		}
		if ok != (c.want != "") || ok && string(whole) != `{"args":`+c.want+`}` {
			t.Errorf("%s: got %s, %t; want %s", c.name, whole, ok, c.want)
		}
	}
}
