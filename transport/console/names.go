package console

import (
	"html/template"
	"strings"
	"unicode"
)

// longWord is the most characters that a name may keep in one piece on a phone.
const longWord = 20

// breakable keeps a table from squeezing a name until it breaks inside a word. A long name may break after a dot or another
// separator, and elsewhere only if a piece of it would not fit.
func breakable(name any) template.HTML {
	var b strings.Builder
	b.WriteString(`<bdi class="whole-words">`)
	for word := range strings.SplitAfterSeq(plain(name), " ") {
		runes, piece := []rune(word), 0
		for i, r := range runes {
			if piece > 0 && len(runes) > longWord && startsPiece(runes[i-1], r, piece) {
				b.WriteString("<wbr>")
				piece = 0
			}
			b.WriteString(template.HTMLEscapeString(string(r)))
			piece++
		}
	}
	return template.HTML(b.String() + "</bdi>")
}

func startsPiece(before, r rune, length int) bool {
	return strings.ContainsRune("._:/", before) && unicode.IsLetter(r) || unicode.IsLower(before) && unicode.IsUpper(r) ||
		length >= longWord && !unicode.IsMark(r)
}
