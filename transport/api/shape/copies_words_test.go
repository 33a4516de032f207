package shape

import (
	"strings"
	"testing"
)

func TestTouchedNamesTheHarmfulCauseToo(t *testing.T) {
	touched := "touched"
	if text := (Copy{SinceRead: &touched}).ChangeText(); !strings.Contains(text, "an edit that kept the mtime") {
		t.Error(text)
	}
}
