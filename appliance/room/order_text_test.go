package room

import (
	"strings"
	"testing"
)

func FuzzReadDirective(f *testing.F) {
	for _, body := range []string{"@bot deploy 2.4", "x\n!order @a **@bot**: Deploy `a`", "```\n!order @bot deploy\n```", "> @bot deploy", "@", "!order"} {
		f.Add(body)
	}
	bot := &Member{Agent: Agent{Name: "bot"}}
	f.Fuzz(func(t *testing.T, body string) {
		d, found := ReadDirective(body, bot, "")
		if d.IsHandOff && !found || found && !strings.ContainsAny(body, "@＠") {
			t.Fatalf("%q is read as %+v, %t", body, d, found)
		}
		if verb, args := d.Verb([]string{"deploy VERSION"}); verb != "deploy" && verb+args != "" || !strings.HasSuffix(d.Text, args) {
			t.Fatalf("%q has the verb %q and the arguments %q", d.Text, verb, args)
		}
	})
}
