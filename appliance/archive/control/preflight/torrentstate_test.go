package preflight

import (
	"slices"
	"strings"
	"testing"

	"signalbox/appliance/archive"
	pb "signalbox/appliance/archive/archivepb"
	"signalbox/appliance/archive/backend"
)

// towardsClient are the facts of a transfer of a torrent with a state to a client that reads all again.
func towardsClient() *Facts {
	f := good()
	f.TargetStorage[0].Backend = &pb.BackendTraits{Kind: "qbittorrent", Version: "4.5.2", Rereads: pb.Reread_REREAD_ALL, NoIdleLimit: true}
	f.Resource.Category, f.Resource.Labels = "tv/", []string{"keep", "a,b"}
	f.Resource.ShareLimits = &pb.ShareLimits{Ratio: &pb.ShareLimit{Unlimited: true}, IdleMinutes: &pb.ShareLimit{Value: 30}}
	f.Resource.Seeding = &pb.SeedingFacts{Ratio: 1.5}
	return f
}

func TestWhatAClientCannotHoldIsSaid(t *testing.T) {
	t.Parallel()
	f := towardsClient()
	f.SourceTree.Files[0].Logical = 500 << 30
	f.carryState(nil)
	if d := f.Destination; d.Category != "" || !slices.Equal(d.Labels, []string{"keep"}) || !d.ShareLimits.Ratio.Unlimited || d.ShareLimits.IdleMinutes != nil {
		t.Errorf("destination %v", d)
	}
	text := strings.Join(f.stateWarnings().Texts(), "\n")
	for _, words := range []string{`qBittorrent 4.5.2 at daemon nas cannot hold the category "tv/"`, `the label "a,b"`, "idle time (30 minutes)",
		"not from ratio 1.50", "about 1h25m at 100 MiB/s"} {
		if !strings.Contains(text, words) {
			t.Errorf("no warning says %q:\n%s", words, text)
		}
	}
	if a := f.arrival(); a.RereadSeconds != 5120 || !a.Started {
		t.Errorf("arrival %+v", a)
	}
}

func TestCopyGetsNoLimitWhereThatWouldDeleteIt(t *testing.T) {
	t.Parallel()
	f := towardsClient()
	f.TargetStorage[0].Backend.DeletesAtLimit, f.Resource.ShareLimits.Ratio = true, &pb.ShareLimit{Value: 2}
	f.carryState(nil)
	if l := f.Destination.ShareLimits; !l.Ratio.Unlimited || !l.SeedingMinutes.Unlimited ||
		!strings.Contains(strings.Join(f.stateWarnings().Texts(), "\n"), "the copy gets no limits there") {
		t.Errorf("limits %v, warnings %q", l, f.stateWarnings().Texts())
	}
}

func TestCategoryDecidesWhetherTheCopyGetsLimits(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name, source, asked string
		unlimited           bool
		warning             string
	}{
		{"inherited", "tv/hd", "", true, `reached in the category "tv", so the copy gets no limits there`},
		{"asked for", "films", "tv", true, `in the category "tv"`},
		{"replaced", "tv", "films", false, ""},
		{"overridden", "tv/keep", "", false, ""},
	} {
		f := towardsClient()
		f.TargetStorage[0].Backend = &pb.BackendTraits{Kind: "qbittorrent", Version: "5.3.0", LimitAction: true,
			DeletingCategories: []string{"tv"}, KeepingCategories: []string{"tv/keep"}}
		f.Resource.Category, f.Destination.Category, f.Resource.Labels = c.source, c.asked, nil
		f.carryState(nil)
		said := strings.Join(f.unheld.Texts(), "\n")
		if f.Destination.ShareLimits.GetSeedingMinutes().GetUnlimited() != c.unlimited || !strings.Contains(said, c.warning) || c.warning == "" && said != "" {
			t.Errorf("%s: %v, %q", c.name, f.Destination.ShareLimits, said)
		}
	}
}

func TestWhatIsAskedForReplacesTheSourcesState(t *testing.T) {
	t.Parallel()
	f := towardsClient()
	f.Resource.Stopped = true
	f.Destination.Category, f.Destination.Labels = "old", []string{"mine"}
	f.carryState(&pb.JobPolicies{Activation: pb.ActivationPolicy_ACTIVATION_POLICY_START})
	if d := f.Destination; d.Category != "old" || !slices.Equal(d.Labels, []string{"mine"}) || !f.starts() {
		t.Errorf("destination %v, policies %v", d, f.Policies)
	}
}

func TestWhatAnUndoCannotBringBackIsSaidBeforehand(t *testing.T) {
	t.Parallel()
	move := good()
	move.EvictAfter = true
	for f, givesUp := range map[*Facts]bool{goodEviction(): true, move: true, good(): false} {
		said := func() bool {
			return strings.Contains(strings.Join(warnings(f).Texts(), "\n"), "ratio (1.50), its seeding time and the date")
		}
		f.Resource.Seeding = &pb.SeedingFacts{Ratio: 1.5}
		if said() {
			t.Error("it is said of a directory")
		}
		f.SourceStorage = []*pb.StorageEntry{{RootId: f.Resource.GetContentRootId(), Backend: &pb.BackendTraits{Kind: "transmission"}}}
		if said() != givesUp {
			t.Errorf("%v, evict after: %t: %q", f.Operation, f.EvictAfter, warnings(f).Texts())
		}
	}
}

// A small file that nobody selected is complete by the pieces of its neighbours, and must not keep them from being given up.
func TestFileOfFragmentsAloneIsNoLoss(t *testing.T) {
	t.Parallel()
	for last, refused := range map[uint32]bool{2: false, 3: true} {
		f := goodEviction()
		f.Requested = archive.Indices(0, 2)
		files := f.SourceTree.Files
		files[1].Selected, files[1].Last, files[2].First = false, last, last
		if d := checkKept(f); (d != nil) != refused {
			t.Errorf("a file up to piece %d: %v", last, d)
		}
	}
}

func TestActionAndModeOfLimitsAreCarriedOrSaid(t *testing.T) {
	t.Parallel()
	both := &pb.BackendTraits{LimitAction: true, LimitMode: true}
	for _, c := range []struct {
		name                  string
		target                *pb.BackendTraits
		action, want, warning string
	}{
		{"directory", nil, "remove_with_files", "remove_with_files all", ""},
		{"has both", both, "super_seed", "super_seed all", ""},
		{"would delete", both, "remove_with_files", "stop all", "only stops it"},
		{"no mode", &pb.BackendTraits{LimitAction: true}, "remove", "remove ", "cannot wait until all share limits"},
		{"neither", &pb.BackendTraits{}, "super_seed", " ", "own action at its share limit (super seed)"},
	} {
		f := towardsClient()
		f.TargetStorage[0].Backend = c.target
		f.Resource.Category, f.Resource.Labels = "", nil
		f.Resource.ShareLimits = (&backend.Limits{Ratio: new(2.0), Action: c.action, Mode: backend.ModeAll}).Message()
		f.carryState(nil)
		l, said := f.arrival().ShareLimits, strings.Join(f.unheld.Texts(), "\n")
		if *l.Ratio != 2 || l.Action+" "+l.Mode != c.want || !strings.Contains(said, c.warning) || c.warning == "" && said != "" {
			t.Errorf("%s: %+v, %q", c.name, l, said)
		}
	}
}

func TestAMendTellsOfTorrentsThatShareItsFiles(t *testing.T) {
	t.Parallel()
	f := towardsClient()
	f.Mend, f.TargetTree = "r1", good().SourceTree
	f.TargetTree.Header.SharedWith = []string{"torrent:other"}
	if text := strings.Join(f.stateWarnings().Texts(), "\n"); !strings.Contains(text, "torrent:other for one") {
		t.Error(text)
	}
}
