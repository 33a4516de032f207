package copies

import (
	"strings"
	"testing"
	"time"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
)

func TestVerdictsOfSelectionsAndDownloads(t *testing.T) {
	now := time.Unix(2e9, 0)
	// A copy is the digits of the files that it selects, of three, and words. A job has read it unless they say otherwise.
	build := func(no int, text string) *Copy {
		digits, words, _ := strings.Cut(text, " ")
		var files []uint32
		for _, d := range digits {
			files = append(files, uint32(d-'0'))
		}
		size := uint64(100 * len(files))
		s := &pb.ResourceSummary{Resource: &pb.ResourceRef{Identity: &pb.ResourceIdentity{InfohashV1: "ab"}}, ContentRootId: "r", LogicalBytes: 300,
			SelectedBytes: size, CompletedSelectedBytes: size, PartialSelection: size < 300, Seeding: &pb.SeedingFacts{}, ReadState: stateAsRead}
		if s.PartialSelection && words != "old" {
			s.Selection = archive.Indices(files...).Message()
		}
		r := row{summary: s, seenAt: now, known: known{verifiedKey: "btih:ab", verifiedAt: now.Add(-time.Hour), verifiedBytes: int64(size)}}
		switch words {
		case "unrecorded":
			s.ReadState = stateUnknown
		case "paused":
			s.CompletedSelectedBytes, s.Unfinished, r.known = 1, true, known{}
		case "lacking":
			s.CompletedSelectedBytes, r.known = 1, known{}
		case "refetching":
			s.CompletedSelectedBytes, s.Unfinished, s.ReadState, s.ChangedPath = 1, true, stateChanged, "f"
		}
		name := string(rune('a' + no))
		return r.copyAt(&Machine{No: int64(no), Name: name, hardware: &pb.Hardware{Roots: []*pb.RootDisk{{RootId: "r", Name: name}}}}, now.Add(-day), nil)
	}
	for copies, want := range map[string]string{
		"02":                "single: only a has a copy",
		"02, 02":            "safe: the selected files have 2 copies",
		"02, 02 unrecorded": "unproven",
		"02, 02 old":        "incomplete",
		"01, 02":            "incomplete",
		"0, 02":             "single: only b has a complete copy; fewer files are selected at a",
		"02, 02, 012":       "single",
		"02, 012, 012":      "safe: 2 copies",
		"012 paused":        "downloading",
		"012 paused, 02":    "downloading",
		"012 lacking":       "incomplete",
		"012 refetching":    "incomplete",
	} {
		c := &Content{}
		for no, text := range strings.Split(copies, ", ") {
			c.Copies = append(c.Copies, build(no, text))
		}
		c.want(c.selected())
		if c.judge(now, DefaultMaxAge); !strings.HasPrefix(string(c.Verdict)+": "+c.Reason, want) {
			t.Errorf("%s: got %s: %s, want %s", copies, c.Verdict, c.Reason, want)
		}
	}
}
