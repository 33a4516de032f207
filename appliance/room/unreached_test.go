package room

import (
	"strings"
	"testing"
)

func TestUnreachedMentions(t *testing.T) {
	t.Parallel()
	names := Mentionable{Agents: []string{"helpers", "helper", "release captain"}, Users: []string{"José Ash"}, VacantRoles: []string{"on call"}}
	const nobody = " matches nobody in this room."
	for body, want := range map[string]string{
		"hello @ and @...": "",
		"**@Helper**, @release captain, @josé. @everyone.": "",
		"ann@example.com https://example.com/@ann":         "",
		"`@app.task`\n```\n@property\n```":                 "",
		"@helpr":                                           "@helpr" + nobody + " Did you mean @helper?",
		"@hepler":                                          "@hepler" + nobody + " Did you mean @helper?",
		"thanks @helper.":                                  "@helper." + nobody + " Did you mean @helper?",
		"@helper (@zed), *@Zed*":                           "@zed" + nobody,
		"@release":                                         "@release" + nobody,
		"@on call":                                         "No agent holds the role on call.",
	} {
		if got := strings.Join(names.Unreached(body), "\n"); got != want {
			t.Errorf("%q: %q, want %q", body, got, want)
		}
	}
	if got := names.Unreached("@a @b @c @d @e @f @g"); len(got) != maxUnreached+1 || !strings.HasPrefix(got[maxUnreached], "More") {
		t.Errorf("a cut list says so: %q", got)
	}
}
