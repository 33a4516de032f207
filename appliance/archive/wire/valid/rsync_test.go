package valid_test

import (
	"strings"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/wire/valid"
)

func TestALoginMeansNothingToAShellOrToSSH(t *testing.T) {
	t.Parallel()
	const key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g"
	odd := []string{"-oProxyCommand=x", "a b", "a\nProxyCommand x", "a\n", "a;b", "$(x)", "`x`", "%h", "${HOME}", `"a"`, "a/b", "a\x00", "ä", strings.Repeat("a", 300)}
	for field, c := range map[string]struct {
		set       func(*pb.RsyncEndpoint, string)
		good, bad []string
	}{
		"host": {func(m *pb.RsyncEndpoint, s string) { m.Host = s }, []string{"nas", "my_box-1.example.org.", "192.0.2.1", "2001:db8::1"},
			[]string{"", "fe80::1%eth0", "[::1]", "nas:22", "me@nas"}},
		"user":    {func(m *pb.RsyncEndpoint, s string) { m.User = s }, []string{"signalbox-daemon", "_x", "me@corp", "1000"}, []string{""}},
		"key_ref": {func(m *pb.RsyncEndpoint, s string) { m.KeyRef = s }, []string{"", "seedbox"}, []string{"../key", "-----BEGIN OPENSSH PRIVATE KEY-----"}},
		"host_key": {func(m *pb.RsyncEndpoint, s string) { m.HostKey = s }, []string{key},
			[]string{"", key + "\n", key + " comment", key + "\n* " + key, "@cert-authority " + key, key[:len(key)-4], "ssh-rsa" + key[11:]}},
	} {
		for i, value := range append(append(c.good, c.bad...), odd...) {
			m := &pb.RsyncEndpoint{Host: "nas", User: "me", HostKey: key}
			c.set(m, value)
			err := valid.AsError(valid.RsyncLogin(m))
			if good := i < len(c.good); good != (err == nil) || err != nil && err.Field != field {
				t.Errorf("%s = %q: %v", field, value, err)
			}
		}
	}
}
