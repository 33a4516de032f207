package admin

import (
	"strings"
	"testing"

	"signalbox/commands/cli"
	"signalbox/transport/api/shape"
)

func TestStatusHasOneRowForAJobAndWholeNames(t *testing.T) {
	var out strings.Builder
	name := strings.Repeat("directory/", 9) + "film.mkv"
	held := shape.Concern{Of: new("job"), Name: &name, Next: "signalbox jobs explain 1"}
	err := showOutages(cli.NewOptions(cli.Stdio{Out: &out}, cli.Assets{}), shape.Status{}, []shape.Concern{held, held})
	if err != nil || strings.Count(out.String(), name) != 1 {
		t.Errorf("%v\n%s", err, &out)
	}
}
