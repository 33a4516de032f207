package fault

import (
	"fmt"
	"testing"
)

func TestFieldAndReasonStayOutOfTheDetails(t *testing.T) {
	err := fmt.Errorf("save: %w", New(Conflict, "is taken: choose another").At("name").Because("taken"))
	if field, rule := FieldOf(err); field != "name" || rule != "is taken: choose another" {
		t.Errorf("field %q, rule %q", field, rule)
	}
	if Message(err) != "name: is taken: choose another" || len(Details(err)) != 0 || !HasReason(err, "taken") {
		t.Errorf("%v with details %v", err, Details(err))
	}
	if field, rule := FieldOf(New(Conflict, "busy: wait")); field != "" || rule != "busy: wait" {
		t.Errorf("without a field: %q, %q", field, rule)
	}
}
