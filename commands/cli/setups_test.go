package cli

import (
	"testing"

	"signalbox/appliance/maker"
)

func TestEveryKindOfSetupHasACommandGroup(t *testing.T) {
	t.Parallel()
	for _, kind := range maker.Kinds() {
		if setupGroups[kind] == "" {
			t.Errorf("%s has no command group", kind)
		}
	}
}
