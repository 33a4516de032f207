package console

import (
	"errors"
	"html/template"
	"io"
	"testing"
)

// html/template finds a missing partial or an unclosed attribute only when a view is first used.
func TestEveryViewCompiles(t *testing.T) {
	c := &Console{assets: loadAssets}
	for _, view := range c.parseViews().Templates() {
		if broken, ok := errors.AsType[*template.Error](view.Execute(io.Discard, nil)); ok {
			t.Error(broken)
		}
	}
}
