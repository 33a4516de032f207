package api

import (
	"testing"

	"signalbox/transport/api/shape"
)

func TestPhoneWarnings(t *testing.T) {
	for _, c := range []struct {
		url       string
		public    bool
		authority *shape.Authority
		want      int
	}{
		{"http://127.0.0.1:7700", false, nil, 1},
		{"http://localhost:7700", true, nil, 1},
		{"https://box.example.com", true, &shape.Authority{}, 1},
		{"https://box.example.com", true, nil, 0},
	} {
		a := API{opts: Options{URL: func() string { return c.url }, URLIsPublic: c.public, Authority: func() *shape.Authority { return c.authority }}}
		got := a.phoneWarnings()
		if len(got) != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
