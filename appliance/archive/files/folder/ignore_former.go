package folder

import (
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"signalbox/appliance/archive/files/pathrule"
)

// This file reads patterns as release 0.4.0 did: they applied inside .git too, and their wildcards matched characters.
// It only tells what a policy of that time has never evicted.

// MayHaveChanged is false for patterns that mean what they did for any content.
func MayHaveChanged(patterns []string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return !slices.Contains(litterPatterns, p) })
}

// NoLongerIgnored returns the files that the patterns left out in release 0.4.0, and do not today.
func NoLongerIgnored(patterns []string, files []File) (found Group) {
	if !MayHaveChanged(patterns) {
		return found
	}
	today, _ := ParseIgnore(patterns) // checked when they were stored
	former := parseFormer(patterns)
	for _, f := range files {
		if former.ignores(f.Path) && !today.Ignores(f.Path, false) {
			found.Add(f.Path, f.Size)
		}
	}
	return found
}

type formerRules []formerRule

// formerRule is an ignoreRule whose parts are those of Matches.
type formerRule struct {
	parts                      []string
	anchored, dirOnly, negated bool
}

func parseFormer(lines []string) (rules formerRules) {
	for _, line := range lines {
		text := trimSpaces(norm.NFC.String(line))
		if text == "" || text[0] == '#' {
			continue
		}
		var r formerRule
		text, r.negated = strings.CutPrefix(text, "!")
		text, r.dirOnly = strings.CutSuffix(text, "/")
		r.anchored = strings.Contains(text, "/")
		for part := range strings.SplitSeq(strings.TrimPrefix(text, "/"), "/") {
			r.parts = append(r.parts, goClasses(part))
		}
		if r.anchored && r.parts[len(r.parts)-1] == "**" {
			r.parts = append(r.parts, "*")
		}
		rules = append(rules, r)
	}
	return rules
}

func (rules formerRules) ignores(file string) bool {
	if file == "" {
		return false
	}
	names := strings.Split(norm.NFC.String(pathrule.Raw(file)), "/")
	for n := 1; n <= len(names); n++ {
		if rules.decides(names[:n], n < len(names)) {
			return true
		}
	}
	return false
}

func (rules formerRules) decides(names []string, dir bool) bool {
	for _, r := range slices.Backward(rules) {
		subject := names
		if !r.anchored {
			subject = names[len(names)-1:]
		}
		if (dir || !r.dirOnly) && Matches(r.parts, subject) {
			return !r.negated
		}
	}
	return false
}

var formerClasses = map[string]string{"digit": "0-9", "lower": "a-z", "upper": "A-Z", "alpha": "a-zA-Z", "alnum": "a-zA-Z0-9",
	"xdigit": "0-9a-fA-F", "space": " \t-\r", "blank": " \t"}

// goClasses rewrites the bracket expressions of fnmatch for path.Match, which has no "[!", no named classes, and no bare "]" or "-".
func goClasses(part string) string {
	var b strings.Builder
	first := -1 // where the members of the open class begin
	for i := 0; i < len(part); i++ {
		c := part[i]
		switch rest := part[i+1:]; {
		case c == '\\' && rest != "":
			b.WriteString(part[i : i+2])
			i++
		case first < 0 && c == '[':
			b.WriteByte(c)
			if strings.HasPrefix(rest, "!") || strings.HasPrefix(rest, "^") {
				b.WriteByte('^')
				i++
			}
			first = i + 1
		case first < 0:
			b.WriteByte(c)
		case c == '[' && strings.HasPrefix(rest, ":") && strings.Contains(rest[1:], ":]"):
			name, _, _ := strings.Cut(rest[1:], ":]")
			b.WriteString(formerClasses[name])
			i += len(name) + len("::]")
		case i == first && (c == ']' || c == '-'), c == '-' && strings.HasPrefix(rest, "]"):
			b.WriteString(`\` + string(c))
		case c == ']':
			b.WriteByte(c)
			first = -1
		default:
			b.WriteByte(c)
		}
	}
	return b.String()
}
