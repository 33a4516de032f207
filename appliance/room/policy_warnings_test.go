package room

import (
	"strings"
	"testing"
)

func TestPolicyWarnings(t *testing.T) {
	t.Parallel()
	const id = `["6f9619ff-8b86-d011-b42d-00cf4fc964ff"]`
	for _, c := range []struct {
		rules     string
		everybody bool
		want      []string // a part of each warning
	}{
		{``, true, []string{"rules is empty"}},
		{`{"owner":true}`, true, []string{`policy.rules[0] admits everybody: users and agents are left out and default to "*", ` +
			`so owner has no effect; to restrict it, set "users": [], "agents": [] or list ids`}},
		{`{"users":"*","agents":"*"}`, true, []string{`admits everybody: users and agents are "*" (the default);`}},
		{`{"users":"*","owner":true,"owner_agents":true}`, true,
			[]string{`agents is left out and defaults to "*", users is "*" (the default), so owner and owner_agents have no effect`}},
		{`{"users":"*","agents":[]},{"users":[],"agents":"*"}`, true, []string{"rules[0] admits every user", "rules[1] admits every agent"}},
		{`{"users":[],"agents":[],"owner":true},{}`, true, []string{"rules[1] admits everybody"}},
		{`{"users":` + id + `}`, false, []string{"admits every agent: agents is left out"}},
		{`{"rooms":` + id + `,"owner":true}`, false, []string{"admits everybody in the rooms that it matches"}},
		{`{"users":"*","agents":[],"owner":true}`, false, []string{"so owner has no effect"}},
		{`{"room_groups":` + id + `,"users":"*","agents":"*"}`, false, nil},
		{`{"users":"*","agents":[],"owner_agents":true}`, false, nil},
		{`{"users":[],"agents":[],"owner":true}`, false, nil},
		{`{"users":"*","agents":"*","guests":false}`, true, nil},
	} {
		p, err := ParsePolicy([]byte(`{"rules":[` + c.rules + `]}`))
		if err != nil {
			t.Fatal(err)
		}
		got := p.Warnings()
		if p.AdmitsEverybody() != c.everybody || len(got) != len(c.want) {
			t.Errorf("%s: admits everybody: %v, warnings %q", c.rules, p.AdmitsEverybody(), got)
			continue
		}
		for i, want := range c.want {
			if !strings.Contains(got[i], want) {
				t.Errorf("%s: %q lacks %q", c.rules, got[i], want)
			}
		}
	}
	if p := (*Policy)(nil); !p.AdmitsEverybody() || p.Warnings() != nil {
		t.Error("an agent that was opened on purpose admits everybody, without a warning")
	}
}
