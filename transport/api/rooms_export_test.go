package api

import "testing"

func TestExportedNamesStayInTheirFolder(t *testing.T) {
	if got := portableName("../..\\a \"b\":\n.txt."); got != ".._.._a_b_.txt" {
		t.Errorf("got %q", got)
	}
}
