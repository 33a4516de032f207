package torrent_test

import (
	"crypto/sha1"
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/archive/files/torrent"
	"signalbox/appliance/archive/files/torrent/torrenttest"
)

// Copies are stored under these names, so they must never change.
func TestUnsafeNamesAreReplaced(t *testing.T) {
	t.Parallel()
	named := func(name string) dict {
		return dict{"info": dict{"name": name, "piece length": 16384, "pieces": make([]byte, 20), "length": 1}}
	}
	long, cut := strings.Repeat("長", 90), "n/"+strings.Repeat("長", 75)
	for _, c := range []struct {
		top  dict
		want []string
	}{
		{v1With(entry("..", "etc"), entry("a", "..", "b"), entry(".", "c"), entry("d", "", "e"), entry("")), []string{"n/etc", "n/a/b", "n/c", "n/d/e", "n/_"}},
		{v1With(entry("/etc/passwd"), entry("a/../../b"), entry(`..\b`)), []string{"n/_etc_passwd", "n/a_.._.._b", "n/.._b"}},
		{v1With(entry("Icon\r"), entry("a\x00b"), entry("a\x1b[2J"), entry("\xe4\x85.mp3")), []string{"n/Icon_", "n/a_b", "n/a_[2J", "n/ä_.mp3"}},
		{v1With(entry(long+"1.flac"), entry(long+"2.flac")), []string{cut + ".flac", cut + ".1.flac"}},
		{v1With(entry("a\n.x"), entry("a_.x"), entry("a_.1.x"), entry("a\t.x")), []string{"n/a_.2.x", "n/a_.x", "n/a_.1.x", "n/a_.3.x"}},
		{v1With(dict{"length": 1, "path": []any{"a"}, "path.utf-8": []any{"..", "b"}}), []string{"n/b"}},
		{v1With(dict{"length": 1, "attr": "p", "path": []any{"..", "a"}}), []string{"n/a"}},
		{v2With(dict{"..": dict{"a": leaf()}, "b": dict{"c/../../d": leaf()}, "e\x00": leaf()}), []string{"n/a", "n/b/c_.._.._d", "n/e_"}},
		{named(".."), []string{"_"}},
		{named(""), []string{"_"}},
		{named("Distro R1/beta6"), []string{"Distro R1_beta6"}},
		{named(".archive-control"), []string{"_archive-control"}},
		{named("Q: The Film"), []string{"Q_ The Film"}},
	} {
		m, err := torrent.Parse(torrenttest.Encode(c.top))
		if err != nil {
			t.Errorf("%q: %v", c.want, err)
			continue
		}
		var got []string
		for _, f := range m.Files {
			got = append(got, f.Path)
		}
		if !slices.Equal(got, c.want) || !m.NamesReplaced {
			t.Errorf("got %q (replaced: %v), want %q", got, m.NamesReplaced, c.want)
		}
	}
}

func TestNestedNames(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name string
		path []any
		want string
	}{
		{"a/b", []any{"", "c\r"}, "a/b/c_"},
		{"n", []any{"..", "a/../../b"}, "n/_../a/_../_../b"},
		{"../..", []any{"a"}, "_/_../a"},
		{"", []any{".archive-control", "a"}, "_archive-control/a"},
		{"n", []any{"", "c\r"}, ""},
	} {
		top := v1With(entry(c.path...))
		top["info"].(dict)["name"] = c.name
		if m, err := torrent.Parse(torrenttest.Encode(top)); err != nil || m.Files[0].Nested != c.want {
			t.Errorf("%q: %+v, %v", c.want, m, err)
		}
	}
}

func TestPaddingThatClientsHide(t *testing.T) {
	t.Parallel()
	m, err := torrent.Parse(torrenttest.Encode(v1With(entry("a"), entry("_____padding_file_0_if you see this file, please update"),
		dict{"length": 3, "attr": "p"}, entry(".pad", "1"))))
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []torrent.Kind{torrent.Regular, torrent.Padding, torrent.Padding, torrent.Regular} {
		if m.Files[i].Kind != want || m.NamesReplaced {
			t.Errorf("%+v", m.Files[i])
		}
	}
}

func TestKeysOutOfOrder(t *testing.T) {
	t.Parallel()
	tail := "4:name1:n12:piece lengthi16384e6:pieces20:" + strings.Repeat("x", 20) + "e"
	for info, unsorted := range map[string]bool{
		"d5:filesld6:lengthi1e10:path.utf-8l1:be4:pathl1:aeee" + tail: true,
		"d5:filesld6:lengthi1e4:pathl1:ae10:path.utf-8l1:beee" + tail: false,
	} {
		m, err := torrent.Parse([]byte("d1:zd1:bi1e1:ai1ee4:info" + info + "e"))
		if err != nil || m.InfoV1 != sha1.Sum([]byte(info)) || m.Files[0].Path != "n/b" || m.Unsorted != unsorted {
			t.Errorf("%s: %+v, %v", info, m, err)
		}
	}
}
