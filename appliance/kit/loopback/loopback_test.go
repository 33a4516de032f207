package loopback

import (
	"net/url"
	"testing"
)

func TestIs(t *testing.T) {
	for want, hosts := range map[bool][]string{
		true:  {"localhost", "LocalHost", "127.0.0.1", "127.8.9.10", "::1", "::1%lo", "::ffff:127.0.0.1"},
		false: {"", "0.0.0.0", "::", "192.0.2.1", "127.1", "localhost.", "a.localhost", "localhost.example", "localhoſt", "localhost:80"},
	} {
		for _, host := range hosts {
			if Is(host) != want {
				t.Errorf("Is(%q) is not %t", host, want)
			}
		}
	}
}

func TestNormalize(t *testing.T) {
	for host, want := range map[string]string{"LocalHost:80": "localhost:80", "LOCALHOST": "localhost", "Box.example": "Box.example"} {
		u := &url.URL{Host: host}
		if Normalize(u); u.Host != want {
			t.Errorf("%s: %s, want %s", host, u.Host, want)
		}
	}
}
