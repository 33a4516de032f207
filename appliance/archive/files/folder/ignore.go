package folder

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"signalbox/appliance/archive/files/pathrule"
)

// MaxPatterns bounds the work for each file.
const MaxPatterns = 500

// litterPatterns are what file managers, NAS software and file systems put into folders by themselves.
var litterPatterns = []string{".DS_Store", "._*", ".AppleDouble/", ".Spotlight-V100/", ".Trashes/", ".fseventsd/", ".TemporaryItems/",
	"Thumbs.db", "desktop.ini", "$RECYCLE.BIN/", "System Volume Information/", "@eaDir/", `\#recycle/`, `\#snapshot/`, "@Recycle/",
	".@__thumb/", ".Trash-*/", "lost+found/"}

var litter, _ = ParseIgnore(litterPatterns)

// LitterPatterns returns the patterns that a new policy starts with.
func LitterPatterns() []string { return slices.Clone(litterPatterns) }

// Litter matches system litter.
func Litter() Ignore { return litter }

// Ignore is a list of patterns in gitignore's syntax. The zero value ignores nothing.
type Ignore struct{ rules []ignoreRule }

type ignoreRule struct {
	parts    []string
	anchored bool // it is about the whole path, and not about a name at any depth
	literal  bool // its one part has no wildcard or escape
	dirOnly  bool
	negated  bool
}

// ParseIgnore reads the lines of a gitignore file. Comments and empty lines match nothing.
func ParseIgnore(lines []string) (Ignore, error) {
	if len(lines) > MaxPatterns {
		return Ignore{}, fmt.Errorf("at most %d patterns, got %d", MaxPatterns, len(lines))
	}
	var g Ignore
	for _, line := range lines {
		text := trimSpaces(norm.NFC.String(line))
		if text == "" || text[0] == '#' {
			continue
		}
		rule, ok := parseRule(text)
		if !ok {
			return Ignore{}, fmt.Errorf("%q is not a valid pattern in gitignore's syntax", line)
		}
		g.rules = append(g.rules, rule)
	}
	return g, nil
}

// trimSpaces removes trailing spaces, but for one after a backslash.
func trimSpaces(line string) string {
	text := strings.TrimRight(line, " ")
	backslashes := len(text) - len(strings.TrimRight(text, `\`))
	if backslashes%2 == 1 && len(text) < len(line) {
		return text + " "
	}
	return text
}

func parseRule(text string) (rule ignoreRule, ok bool) {
	text, rule.negated = strings.CutPrefix(text, "!")
	text, rule.dirOnly = strings.CutSuffix(text, "/")
	rule.anchored = strings.Contains(text, "/")
	text = strings.TrimPrefix(text, "/")
	if len(text) > pathrule.MaxPath || strings.ContainsAny(text, "\x00\r\n") {
		return rule, false
	}
	for part := range strings.SplitSeq(text, "/") {
		part, ok = goClasses(part)
		if _, err := path.Match(part, ""); !ok || err != nil || part == "" || part == "." || part == ".." {
			return rule, false
		}
		rule.parts = append(rule.parts, part)
	}
	if rule.anchored && rule.parts[len(rule.parts)-1] == "**" { // "a/**" is what lies in a, and not a itself
		rule.parts = append(rule.parts, "*")
	}
	rule.literal = !rule.anchored && !strings.ContainsAny(text, `*?[\`)
	return rule, true
}

var namedClasses = map[string]string{"digit": "0-9", "lower": "a-z", "upper": "A-Z", "alpha": "a-zA-Z", "alnum": "a-zA-Z0-9",
	"xdigit": "0-9a-fA-F", "space": " \t-\r", "blank": " \t"}

// goClasses rewrites the bracket expressions of fnmatch for path.Match, which has no "[!", no named classes, and no bare "]" or "-".
func goClasses(part string) (string, bool) {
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
			if namedClasses[name] == "" {
				return "", false
			}
			b.WriteString(namedClasses[name])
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
	return b.String(), true
}

// Empty reports a list without patterns.
func (g Ignore) Empty() bool { return len(g.rules) == 0 }

// Ignores reports whether a path below the top of a folder is ignored, by itself or with a directory above it.
func (g Ignore) Ignores(spelled string, dir bool) bool {
	if g.Empty() || spelled == "" {
		return false
	}
	names := strings.Split(norm.NFC.String(pathrule.Raw(spelled)), "/")
	for n := 1; n <= len(names); n++ {
		if g.decides(names[:n], dir || n < len(names)) {
			return true
		}
	}
	return false
}

// IsLitter reports a resource whose own name is that of system litter.
func IsLitter(name string) bool { return litter.Ignores(name, true) }

// decides goes by the last pattern that matches.
func (g Ignore) decides(names []string, dir bool) bool {
	last := names[len(names)-1:]
	for i := len(g.rules) - 1; i >= 0; i-- {
		var matches bool
		switch r := &g.rules[i]; {
		case r.dirOnly && !dir:
		case r.literal:
			matches = r.parts[0] == last[0]
		case r.anchored:
			matches = Matches(r.parts, names)
		default:
			matches = Matches(r.parts, last)
		}
		if matches {
			return !g.rules[i].negated
		}
	}
	return false
}

// Below is a path of a tree without the folder's own name; "" for a resource that is a single file.
func Below(treePath string) string {
	_, rest, _ := strings.Cut(treePath, "/")
	return rest
}

// Top is the folder's own name in a path of its tree.
func Top(treePath string) string {
	name, _, _ := strings.Cut(treePath, "/")
	return name
}
