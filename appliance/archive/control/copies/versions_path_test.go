package copies

import (
	"fmt"
	"path"
	"strings"
	"testing"

	"github.com/google/uuid"
	"google.golang.org/protobuf/types/known/timestamppb"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/kit/fault"
)

// testCatalog has desk with two roots, laptop whose daemon reports no paths, and their copies at nas.
func testCatalog() *catalog {
	c := &catalog{machines: []*Machine{{No: 1, Name: "desk", Online: true}, {No: 2, Name: "laptop", Online: true}, {No: 3, Name: "nas", Online: true}},
		roots: map[int64][]*pb.StorageEntry{
			1: {{RootId: "docs", Path: "/home/ann/Documents"}, {RootId: "pics", Path: "/home/ann/Pictures"}},
			2: {{RootId: "work"}},
			3: {{RootId: "a", Path: "/srv/a"}, {RootId: "b", Path: "/srv/b"}}},
		claims: Claims{To: map[Location][]Claim{}}}
	for copied, home := range map[string]Location{"a/2025": {1, "docs/2025"}, "b/2025": {1, "pics/2025"}, "a/todo.txt": {1, "docs/todo.txt"},
		"a/pics": {1, "docs/pics"}, "a/summer": {1, "docs/summer"}, "a/plans": {2, "work/plans"}} {
		at := Location{3, copied}
		k := &Keeper{Daemon: c.machine(3), Summary: at.Summary(), Path: path.Base(copied), Source: c.machine(home.DaemonNo), home: home}
		k.Summary.Resource.ResourceId = at.place().resource
		if k.Path == "summer" {
			k.formerNames = []string{"holiday"}
		}
		c.keepers, c.claims.To[at] = append(c.keepers, k), []Claim{{Copy: at, Source: home}}
	}
	return c
}

// TestANewServerGoesByWhatTheTargetRecorded has the backups of two machines, neither of which has joined.
func TestANewServerGoesByWhatTheTargetRecorded(t *testing.T) {
	nas := &Machine{No: 1, Name: "nas.backup", Online: true}
	c := &catalog{machines: []*Machine{nas}, roots: map[int64][]*pb.StorageEntry{}, claims: Claims{To: map[Location][]Claim{}}}
	day := func(n int64) *timestamppb.Timestamp { return &timestamppb.Timestamp{Seconds: n * 86400} }
	origins := map[Location]*pb.FolderOrigin{}
	for _, d := range []archive.Directory{{Machine: "desk", Path: "/docs"}, {Machine: "desk", Path: "/pics"}, {Machine: "laptop", Path: "/docs"}} {
		at := Location{1, d.RootID() + "/2025"}
		k := &Keeper{Daemon: nas, Summary: at.Summary(), Path: "2025"}
		k.Summary.Resource.ResourceId = at.ResourceID()
		c.keepers = append(c.keepers, k)
		origins[at] = &pb.FolderOrigin{Daemon: d.DaemonName(), SourceRootId: d.RootID(), SourceRootPath: d.Path,
			Absences: []*pb.SourceAbsence{{Since: day(2), Until: day(4)}, {Since: day(6)}}, FormerNames: []*pb.FormerName{{Name: "new"}}}
	}
	c.addOrigins(origins)
	c.findHomes()
	for typed, want := range map[string]string{
		"desk:/pics/2025/a":  "nas.backup:desk.pics/2025/a",
		"/pics/new/a":        "nas.backup:desk.pics/2025/a",
		"laptop:2025/a":      "nas.backup:laptop.docs/2025/a",
		"laptop:/docs":       "1 folders",
		"nas:":               "3 folders",
		"2025/a":             "is ambiguous; use desk:/docs/2025/a or desk:/pics/2025/a or laptop:/docs/2025/a",
		"/docs/2025/a":       "is ambiguous; use desk:/docs/2025/a or laptop:/docs/2025/a",
		"desk:2025/a":        "is ambiguous; use desk:/docs/2025/a or desk:/pics/2025/a",
		"desk:":              "is ambiguous; use desk:/docs or desk:/pics",
		"laptop:/pics/2025/": "did you mean desk:/docs/2025 or desk:/pics/2025 or laptop:/docs/2025?",
	} {
		if got := c.meaningOf(typed); !strings.HasSuffix(got, want) {
			t.Errorf("%s: %s, want %s", typed, got, want)
		}
	}
	for n, want := range map[int64]bool{1: false, 2: true, 3: true, 4: false, 7: true} {
		if k := c.keepers[0]; c.wasGone(k.home, []*Keeper{k}, day(n).AsTime()) != want {
			t.Errorf("on day %d, gone is not %t", n, want)
		}
	}
}

func (c *catalog) meaningOf(typed string) string {
	found, err := c.find(typed, uuid.Nil)
	switch {
	case err != nil:
	case len(found.Keepers) == 0:
		err = c.unknown(typed)
	case found.Directory:
		return fmt.Sprint(len(found.Keepers), " folders")
	default:
		err = c.checkOneFolder(found.Keepers)
	}
	if err != nil {
		return strings.ReplaceAll(fault.Message(err), "'", "")
	}
	return found.Keepers[0].FullPath()
}

func TestAPathIsTypedAsItsOwnerKnowsIt(t *testing.T) {
	c := testCatalog()
	for typed, want := range map[string]string{
		"todo.txt":                          "nas:a/todo.txt",
		"/todo.txt":                         "nas:a/todo.txt",
		"docs/todo.txt":                     "nas:a/todo.txt",
		"desk:docs/todo.txt":                "nas:a/todo.txt",
		"/home/ann/Documents/todo.txt":      "nas:a/todo.txt",
		"~/Pictures/2025/x.jpg":             "nas:b/2025/x.jpg",
		"/srv/b/2025/":                      "nas:b/2025",
		"docs/holiday/x.jpg":                "nas:a/summer/x.jpg",
		"/Users/bo/work/plans/q1":           "nas:a/plans/q1",
		"desk:docs/pics":                    "nas:a/pics",
		"desk:pics":                         "1 folders",
		"docs":                              "4 folders",
		"/home/ann/Documents":               "4 folders",
		"/home/ann":                         "5 folders",
		"desk:":                             "5 folders",
		"/":                                 "6 folders",
		"2025/x.jpg":                        "is ambiguous; use desk:docs/2025/x.jpg or desk:pics/2025/x.jpg",
		"pics":                              "is ambiguous; use desk:docs/pics or desk:pics",
		"sumer/x.jpg":                       "did you mean desk:docs/summer/x.jpg?",
		"/home/ann/Documents/gone/todo.txt": "did you mean desk:docs/todo.txt?",
		"/etc/todo.txt":                     "did you mean desk:docs/todo.txt?",
		"":                                  "begin with desk:docs or desk:pics or laptop:work",
		"nothing":                           "begin with desk:docs or desk:pics or laptop:work",
	} {
		if got := c.meaningOf(typed); !strings.HasSuffix(got, want) {
			t.Errorf("%s: %s, want %s", typed, got, want)
		}
	}
}
