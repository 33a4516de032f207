package console

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
)

// trackEdits makes a form remember what it showed, and returns a test for whether the visitor changed a field. Saving only
// those keeps what somebody else changed meanwhile, and values that a browser would not send back exactly.
func (f *form) trackEdits(v *visit) (edited func(name string) bool) {
	var marks []string
	for _, field := range f.Fields {
		marks = append(marks, editMark(field.Name, append([]string{field.Value}, field.Values...)))
	}
	f.Fields = append(f.Fields, field{Name: "shown", Kind: "hidden", Value: strings.Join(marks, " ")})
	if shown := v.PostForm.Get("shown"); shown != "" {
		marks = strings.Fields(shown)
	}
	return func(name string) bool { return !slices.Contains(marks, editMark(name, v.PostForm[name])) }
}

func editMark(name string, values []string) string {
	text := strings.ReplaceAll(strings.Join(slices.Sorted(slices.Values(values)), "\n"), "\r\n", "\n")
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(name+"="+strings.TrimSpace(readable(text)))))
}
