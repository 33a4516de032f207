package console

import "testing"

func TestEveryStateOfARunHasAColour(t *testing.T) {
	for _, state := range runStates {
		if grey := tone(state.Word) == ""; grey != (state.status == "acked_success") { // that one says nothing of the task
			t.Errorf("%q is grey: %t", state.Word, grey)
		}
	}
}
