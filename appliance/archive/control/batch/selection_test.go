package batch

import (
	"strings"
	"testing"

	pb "signalbox/appliance/archive/archivepb"
)

func resource(root, dir, name string, labels ...string) *pb.ResourceSummary {
	id := root + ":" + dir + ":" + name
	return &pb.ResourceSummary{ContentRootId: root, RelativeDir: dir, Labels: labels, SelectedBytes: 100,
		Resource: &pb.ResourceRef{ResourceId: id, Identity: &pb.ResourceIdentity{DisplayName: name, TreeFingerprint: "of " + id}}}
}

func TestChoose(t *testing.T) {
	iso := resource("media", "", "linux.iso", "keep")
	iso.Resource.Identity.InfohashV1, iso.Category = "abcdef0123", "os"
	iso.Trackers = []string{"open.example.net", "tracker.example.org"}
	all := []*pb.ResourceSummary{iso, resource("media", "finished", "[Grp] Show", "done", "keep"), resource("media", "finished/old", "Café"),
		resource("media", "finished-not", "Pilot"), resource("media", "tv", "Pilot", "done"), resource("spare", "", " odd "),
		resource("spare", "", "#1"), resource("spare", "", "it's"), resource("", "", "no content")}
	names := func(lines ...string) Selection { return Selection{Names: lines} }
	for _, c := range []struct {
		s    Selection
		want string
	}{
		{Selection{Paths: []string{"media/finished/"}}, "media/finished/[Grp] Show|media/finished/old/Café"},
		{Selection{Paths: []string{"media/finished/[Grp]*"}}, "media/finished/[Grp] Show"},
		{Selection{Paths: []string{"*/*/Pilot", "media/linux.iso"}}, "media/linux.iso|media/finished-not/Pilot|media/tv/Pilot"},
		{Selection{Paths: []string{"finished"}}, ""},
		{Selection{Labels: []string{"done"}, Paths: []string{"media/tv"}}, "media/tv/Pilot"},
		{Selection{Labels: []string{"done", "keep"}}, "media/linux.iso|media/finished/[Grp] Show|media/tv/Pilot"},
		{Selection{Categories: []string{"os"}}, "media/linux.iso"},
		{Selection{Trackers: []string{"example.org"}}, "media/linux.iso"},
		{Selection{Trackers: []string{"ample.org", "t.tracker.example.org"}}, ""},
		{Selection{All: true, Exclude: []string{"spare", "finished*", "*.iso"}}, "media/tv/Pilot"},
		{Selection{Paths: []string{"media/finished"}, Exclude: []string{"media/*/old/", "Show"}}, "media/finished/[Grp] Show"},
		{names("Cafe\u0301", "linux.iso", "ABCDEF0123", "  linux.iso\t"), "media/finished/old/Café|media/linux.iso"},
		{names(" odd ", "#1", "# a remark", "", `'it'\''s'`, `"[Grp] Show"`), "spare/ odd |spare/#1|spare/it's|media/finished/[Grp] Show"},
		{names("./tv/Pilot/", "/srv/data/finished/old/Café", `"D:\torrents\finished-not\Pilot"`), "media/tv/Pilot|media/finished/old/Café|media/finished-not/Pilot"},
		{names("btih:ABCDEF0123", "os/linux.iso", "btih:abc"), "media/linux.iso|none: btih:abc"},
		{names("Pilot"), "several: Pilot"},
		{Selection{Names: []string{"Pilot", "linux.iso"}, Labels: []string{"done"}}, "media/tv/Pilot"},
		{names("other/linux.iso", "/srv/elsewhere/Café", "linux", "linux"), "none: other/linux.iso|none: /srv/elsewhere/Café|none: linux"},
	} {
		var got []string
		for _, x := range c.s.choose(all) {
			switch {
			case x.resource != nil:
				got = append(got, PathOf(x.resource))
			case x.several != "":
				got = append(got, "several: "+x.line)
			default:
				got = append(got, "none: "+x.line)
			}
		}
		if strings.Join(got, "|") != c.want {
			t.Errorf("%+v chooses %q, want %q", c.s, got, c.want)
		}
	}
	if n := len((Selection{All: true}).choose(all)); n != len(all)-1 {
		t.Errorf("all are %d, want every resource that has content", n)
	}
}

func TestSelectionsThatSayNothingAreRefused(t *testing.T) {
	for _, s := range []Selection{{}, {All: true, Labels: []string{"a"}}, {Labels: []string{""}}, {Paths: []string{"/"}}, {Paths: []string{"/srv/media"}},
		{Paths: []string{"media/../x"}}} {
		if s.Validate() == nil {
			t.Errorf("%+v passes", s)
		}
	}
}
