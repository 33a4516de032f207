package timeline

import (
	"regexp"
	"slices"
	"testing"

	"signalbox/appliance/room"
)

func TestCompletionOffersWhatHelpNames(t *testing.T) {
	t.Parallel()
	var offered []string
	for _, c := range room.TypedCommands {
		offered = append(offered, "!"+c.Name)
	}
	if named := regexp.MustCompile(`![a-z-]+`).FindAllString(helpText, -1); !slices.Equal(named, offered) {
		t.Errorf("help names %q, completion offers %q", named, offered)
	}
}
