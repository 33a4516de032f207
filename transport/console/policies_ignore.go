package console

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"signalbox/appliance/archive/files/folder"
	"signalbox/appliance/kit/optional"
)

// A browser turns each carriage return that is pasted into a text area into a line break. These find what is then left of the two
// usual rules for the icon files of macOS, "Icon\r\r\n" and "Icon[\r]".
var (
	pastedIcon    = regexp.MustCompile(`(?m)^((?:/|\*\*/)?Icon)(?:\r?\n){2}`)
	pastedBracket = regexp.MustCompile(`\[\r?\n\]`)
)

// typedPatterns reads the text area of a policy that had some patterns before.
func typedPatterns(text string, before []string) (patterns []string, notice string) {
	text = pastedBracket.ReplaceAllString(text, "["+folder.VisibleCR+"]")
	text = pastedIcon.ReplaceAllStringFunc(text, func(lines string) string {
		if pattern := strings.TrimSpace(lines); !slices.Contains(before, pattern) {
			return pattern + folder.VisibleCR + "\n\n"
		}
		return lines
	})
	read, warnings := folder.ReadIgnoreFile(text)
	patterns = []string{}
	for _, pattern := range read {
		patterns = append(patterns, strings.ReplaceAll(pattern, folder.VisibleCR, "\r"))
	}
	if len(warnings) == 0 {
		return patterns, ""
	}
	notice = "Ignored files, " + clip(200, warnings[0])
	if len(warnings) > 1 {
		notice += fmt.Sprintf(" (and %s)", count(len(warnings)-1, "more warning"))
	}
	return patterns, notice + ". "
}

// Ignores are the patterns as a page shows them.
func (p policyRow) Ignores() (shown []string) {
	for _, pattern := range optional.Value(p.Rule.Ignore) {
		shown = append(shown, folder.ShowPattern(pattern))
	}
	return shown
}
