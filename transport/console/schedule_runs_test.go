package console

import "testing"

func TestEveryStateOfARunHasAColour(t *testing.T) {
	for _, state := range runStates {
		if tone(state.Word) == "" {
			t.Errorf("%q is grey", state.Word)
		}
	}
}
