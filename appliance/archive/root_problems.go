package archive

import (
	"regexp"
	"strings"
)

// RootProblem is why one root of a daemon is away.
type RootProblem struct {
	ID   string // "" if the text names no root
	Text string
	// IsUnmarked: it has files and no owner file, so it is no bare mount point. Released daemons do not say so.
	IsUnmarked bool
}

// UnmarkedRoot is in the text of such a problem. It is part of the heartbeat's format.
const UnmarkedRoot = "it has files, but no mark"

// A heartbeat has one text for all roots. Each part of it begins with "root ID (PATH)" or "root ID:".
const rootSeparator = "; "

var rootProblemStart = regexp.MustCompile(`(?:^|` + rootSeparator + `)root ([^\s:]+)(?: \(|: )`)

// JoinRootProblems gives each root an equal share of the limit, so that none is cut off.
func JoinRootProblems(problems []error, limit int) string {
	var parts []string
	for _, err := range problems {
		parts = append(parts, Clip(err.Error(), limit/len(problems)-len(rootSeparator)))
	}
	return strings.Join(parts, rootSeparator)
}

// SplitRootProblems undoes JoinRootProblems. Daemons before it named only their first root.
func SplitRootProblems(text string) (list []RootProblem) {
	starts := rootProblemStart.FindAllStringSubmatchIndex(text, -1)
	if len(starts) == 0 {
		return []RootProblem{{Text: text}}
	}
	for i, at := range starts {
		end := len(text)
		if i+1 < len(starts) {
			end = starts[i+1][0]
		}
		part := strings.TrimPrefix(text[at[0]:end], rootSeparator)
		list = append(list, RootProblem{ID: text[at[2]:at[3]], Text: part, IsUnmarked: strings.Contains(part, UnmarkedRoot)})
	}
	return list
}
