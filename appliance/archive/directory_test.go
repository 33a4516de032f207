package archive

import "testing"

func TestEachDirectoryHasItsOwnDaemonName(t *testing.T) {
	seen := map[string]Directory{}
	for _, c := range []struct{ machine, path, want string }{
		{"desk", "/home/ana/Documents/", "desk.home-ana-Documents"},
		{"Ana's PC", "/srv//x/../photos", "ana-s-pc.srv-photos"},
		{"desk", "/a/b", "desk.a-b"},
		{"desk", "/a-b", ""},
		{"desk", "/a b", ""},
		{"desk-a", "/b", "desk-a.b"},
		{"desk", "/写真", ""},
		{"desk", "/書類", ""},
		{"a-machine-with-a-very-long-name", "/home/somebody/with/a/very/long/path/one/Pictures of the family", ""},
		{"a-machine-with-a-very-long-name", "/home/somebody/with/a/very/long/path/two/Pictures of the family", ""},
	} {
		d, err := NewDirectory(c.machine, c.path)
		name := d.DaemonName()
		if err != nil || c.want != "" && name != c.want || len(name) > 43 || MachineOf(name) != d.Machine {
			t.Errorf("%s:%s is named %q (%v)", c.machine, c.path, name, err)
		}
		if other, taken := seen[d.RootID()]; taken {
			t.Errorf("%s and %s share the root %s", d, other, d.RootID())
		}
		seen[d.RootID()] = d
	}
	for _, c := range [][2]string{{"", "/a"}, {"書斎", "/a"}, {"desk", "a"}, {"desk", "~/a"}, {"desk", "/"}, {"desk", "/a\nb"}, {"desk", "/\xff"}} {
		if _, err := NewDirectory(c[0], c[1]); err == nil {
			t.Errorf("%q was accepted", c)
		}
	}
}
