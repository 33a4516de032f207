package input

import (
	"strings"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"
)

// Fold makes texts equal that differ in case or in how their accents are encoded. The Turkish İ folds to i and a dot, which is dropped.
func Fold(text string) string {
	for i := range len(text) {
		if text[i] >= utf8.RuneSelf {
			return strings.ReplaceAll(cases.Fold().String(norm.NFC.String(text)), "i\u0307", "i")
		}
	}
	return strings.ToLower(text)
}
