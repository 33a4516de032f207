package xattr

import (
	"io/fs"
	"maps"
	"testing"
)

func TestNarrow(t *testing.T) {
	entry := func(tag, perm byte) string { return string([]byte{tag, 0, perm, 0, 1, 0, 0, 0}) }
	for name, c := range map[string]struct {
		acl        string
		mode, want fs.FileMode
	}{
		"no ACL":                         {"", 0o664, 0o664},
		"a private file with one user":   {aclHeader + entry(tagUser, 6) + entry(tagOwningGroup, 0), 0o660, 0o600},
		"a mask below the group":         {aclHeader + entry(tagUser, 6) + entry(tagOwningGroup, 6), 0o640, 0o640},
		"a user who is denied":           {aclHeader + entry(tagUser, 0) + entry(tagOwningGroup, 4), 0o644, 0o600},
		"a group that is denied":         {aclHeader + entry(tagOwningGroup, 4) + entry(tagGroup, 0), 0o644, 0o640},
		"a shared directory with setgid": {aclHeader + entry(tagOwningGroup, 5) + entry(tagGroup, 7), fs.ModeSetgid | 0o775, fs.ModeSetgid | 0o755},
		"an ACL that cannot be read":     {"\x02\x00", 0o777, 0o700},
	} {
		if got := (Set{AccessACL: c.acl}).Narrow(c.mode); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestWhatACopyCovers(t *testing.T) {
	source := Set{"user.a": "1", "user.b": "", AccessACL: SampleACL}
	for name, c := range map[string]struct {
		copy Set
		want bool
	}{
		"the same":         {source, true},
		"one more":         {Set{"user.0": "x", "user.a": "1", "user.b": "", AccessACL: SampleACL}, true},
		"another value":    {Set{"user.a": "2", "user.b": "", AccessACL: SampleACL}, false},
		"no empty one":     {Set{"user.a": "1", AccessACL: SampleACL}, false},
		"only the default": {Set{"user.a": "1", "user.b": "", DefaultACL: SampleACL}, false},
	} {
		if byDigest, byValue := c.copy.Digests().Covers(source.Digests()), c.copy.Meets(source); byDigest != c.want || byValue != c.want {
			t.Errorf("%s: %v by digest and %v by value, want %v", name, byDigest, byValue, c.want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	whole := Set{"user.a": "\x00\xff", "user.empty": "", AccessACL: SampleACL}.Encode()
	if s, _ := Decode(whole); len(s) != 3 || s["user.a"] != "\x00\xff" {
		f.Errorf("decoded as %q", s)
	}
	if _, ok := Decode(whole[:len(whole)-1]); ok {
		f.Error("a cut form is valid")
	}
	f.Add(whole)
	f.Fuzz(func(t *testing.T, b []byte) {
		s, _ := Decode(b)
		if again, ok := Decode(s.Encode()); !ok || !maps.Equal(s, again) {
			t.Errorf("%q comes back as %q", s, again)
		}
		if s.Narrow(0o750)&^0o750 != 0 {
			t.Errorf("%q widens a mode", s)
		}
	})
}

func TestLabelsOfAMachineAreNotCarried(t *testing.T) {
	for name, want := range map[string]bool{"user.xdg.tags": true, DefaultACL: true, "security.NTACL": true, "security.selinux": false,
		"trusted.overlay.opaque": false, "system.nfs4_acl": false, "": false} {
		if Carried(name) != want {
			t.Errorf("%q: want %v", name, want)
		}
	}
}
