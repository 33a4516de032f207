package input

import "testing"

func TestCode(t *testing.T) {
	const link = "https://box.test/console/in#abc234"
	for _, text := range []string{"ABC-234", "abc 234", link + ".", "(" + link + ")", "<" + link + ">,", "“" + link + "”", "abc234%3E", "abc\u200b234",
		"abc234%E2%80%8B", "abc234%", "[" + link + "](" + link + ")"} {
		if got := Code(text); got != "abc234" {
			t.Errorf("%q is %q", text, got)
		}
	}
}

func TestBareEmail(t *testing.T) {
	for text, ok := range map[string]bool{"ed@example.com": true, "o'neil+a.b@x": true, "jörg@köln.example": true, `"a,b"@x`: true, "a@[ipv6:::1]": true,
		"ed@example.com;": false, "ed@example.com,": false, "ed@example.com.": false, "<ed@example.com>": false, "mailto:ed@example.com": false,
		"'ed@example.com'": false, "(ed@example.com": false, "ed@example,com": false, "ed@example.com\u200b": false, "\u202aed@example.com": false} {
		if err := BareEmail(text); (err == nil) != ok {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func FuzzPasted(f *testing.F) {
	f.Add("https://box.test/in#AB-c%3E")
	f.Add("ed@example.com")
	f.Fuzz(func(t *testing.T, text string) {
		if code := Code(text); Code(code) != code || Code("("+text+").") != code {
			t.Errorf("the code of %q is not stable", text)
		}
		if BareEmail(text+";") == nil || BareEmail("mailto:"+text) == nil {
			t.Errorf("%q passes with its surroundings", text)
		}
	})
}
