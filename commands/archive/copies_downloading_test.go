package archive

import (
	"slices"
	"testing"

	"signalbox/transport/api/shape"
)

func TestDownloadsPassTheCheck(t *testing.T) {
	unsafe, _ := ChosenVerdicts(nil, true)
	if slices.Contains(unsafe, "downloading") || !slices.Contains(unsafe, "incomplete") {
		t.Errorf("--unsafe lists %q", unsafe)
	}
	for verdict, passes := range map[string]bool{"downloading": true, "incomplete": false} {
		if err := checkCounts(&shape.ContentTotals{Counts: map[string]int{"safe": 1, verdict: 1}}, nil, false); (err == nil) != passes {
			t.Errorf("%s: %v", verdict, err)
		}
	}
}
