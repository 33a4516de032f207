package folder

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"

	"signalbox/appliance/archive/files/pathrule"
)

// MaxPatterns bounds the work for each file.
const MaxPatterns = 10_000

// litterPatterns are what file managers, NAS software and file systems put into folders by themselves.
var litterPatterns = []string{".DS_Store", "._*", ".AppleDouble/", ".Spotlight-V100/", ".Trashes/", ".fseventsd/", ".TemporaryItems/",
	"Thumbs.db", "desktop.ini", "$RECYCLE.BIN/", "System Volume Information/", "@eaDir/", `\#recycle/`, `\#snapshot/`, "@Recycle/",
	".@__thumb/", ".Trash-*/", "lost+found/"}

var litter, _ = ParseIgnore(litterPatterns)

// bins are where further systems put deleted files until they remove them for good.
var bins, _ = ParseIgnore([]string{".recycle/", ".Recycle.Bin/", ".Trash/", "**/.local/share/Trash/", ".stversions/"})

// locks are the names by which editors mark a file as open.
var locks, _ = ParseIgnore([]string{".~lock.*#", "~$*", ".#*"})

// maxLockBytes is more than such a file has.
const maxLockBytes = 1024

// IsLock reports an editor's lock file, which is gone when its document is closed.
func IsLock(name string, size uint64) bool { return size <= maxLockBytes && locks.Ignores(name, false) }

// transient are the names of files that programs create and remove by themselves. Some are worth a copy, such as Cargo.lock.
var transient, _ = ParseIgnore([]string{"lock", "*.lock", "*.lck", "*.pid", ".*.sw[a-p]", "*.tmp", "*.part", "*.crdownload", "*-wal", "*-shm",
	"*-journal", ".goutputstream-*"})

// IsTransient reports such a name.
func IsTransient(name string) bool { return transient.Ignores(name, false) }

// IsDiscarded reports a path in a recycle bin or in other litter, where a file does not count as kept.
func IsDiscarded(path string, dir bool) bool {
	return litter.Ignores(path, dir) || bins.Ignores(path, dir)
}

// LitterPatterns returns the patterns that a new policy starts with.
func LitterPatterns() []string { return slices.Clone(litterPatterns) }

// Litter matches system litter.
func Litter() Ignore { return litter }

// Ignore is a list of patterns in gitignore's syntax. The zero value ignores nothing.
type Ignore struct{ rules []ignoreRule }

type ignoreRule struct {
	parts    []namePattern
	suffix   string // of every name that it matches; this rules most names out cheaply
	anchored bool   // it is about the whole path, and not about a name at any depth
	dirOnly  bool
	negated  bool
	inGit    bool // it also applies to gitDir and below
}

// gitDir is exempt from a repository's ignore rules, as in git: "*.idx" or "logs" would leave a copy that git cannot open.
const gitDir = ".git"

// ParseIgnore compiles patterns. It skips comments and empty lines, and refuses other lines that can match nothing.
func ParseIgnore(lines []string) (Ignore, error) {
	if len(lines) > MaxPatterns {
		return Ignore{}, fmt.Errorf("at most %d patterns, got %d", MaxPatterns, len(lines))
	}
	var g Ignore
	for _, line := range lines {
		text := trimSpaces(unescapeBytes(norm.NFC.String(line)))
		if text == "" || text[0] == '#' {
			continue
		}
		rule, err := parseRule(text)
		if err != nil {
			return Ignore{}, fmt.Errorf("%.100q is not a valid pattern: %w", line, err)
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

func parseRule(text string) (rule ignoreRule, err error) {
	rule.inGit = text[0] == '!' || slices.Contains(strings.Split(text, "/"), gitDir) || slices.Contains(litterPatterns, text)
	text, rule.negated = strings.CutPrefix(text, "!")
	text, rule.dirOnly = strings.CutSuffix(text, "/")
	rule.anchored = strings.Contains(text, "/")
	text = strings.TrimPrefix(text, "/")
	switch {
	case len(text) > pathrule.MaxPath:
		return rule, fmt.Errorf("it is longer than %d bytes", pathrule.MaxPath)
	case strings.ContainsAny(text, "\x00\n"):
		return rule, errors.New("it has a line feed or NUL")
	}
	if rule.parts, err = compile(text); err != nil {
		return rule, err
	}
	if rule.anchored && rule.parts[len(rule.parts)-1].anyDepth { // "a/**" is what lies in a, and not a itself
		rule.parts = append(rule.parts, namePattern{tokens: []token{{star: true}}})
	}
	rule.suffix = text[strings.LastIndexAny(text, `*?]\/`)+1:]
	return rule, nil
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
	last := names[len(names)-1]
	inGit := slices.Contains(names, gitDir)
	for i := len(g.rules) - 1; i >= 0; i-- {
		var matches bool
		switch r := &g.rules[i]; {
		case r.dirOnly && !dir, inGit && !r.inGit, !strings.HasSuffix(last, r.suffix):
		case r.anchored:
			matches = matchesPath(r.parts, names)
		default:
			matches = r.parts[0].matches(last)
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
