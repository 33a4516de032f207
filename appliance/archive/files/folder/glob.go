package folder

import "path"

// Matches reports whether a path fits a pattern, both split at slashes. Each part is one of path.Match, and "**" stands for any
// number of parts. Only the last "**" is ever tried with more parts, so the cost is bounded by the product of both lengths.
func Matches(pattern, name []string) bool {
	p, n := 0, 0
	star, from := -1, 0 // the last "**", and where in name what follows it was tried
	for n < len(name) {
		switch {
		case p < len(pattern) && pattern[p] == "**":
			star, from = p, n
			p++
			continue
		case p < len(pattern):
			if ok, err := path.Match(pattern[p], name[n]); err == nil && ok {
				p++
				n++
				continue
			}
		}
		if star < 0 {
			return false
		}
		from++
		p, n = star+1, from
	}
	for p < len(pattern) && pattern[p] == "**" {
		p++
	}
	return p == len(pattern)
}
