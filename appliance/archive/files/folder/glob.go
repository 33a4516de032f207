package folder

import "path"

// Matches reports whether a path fits a pattern, both split at slashes. Each part is one of path.Match, and "**" stands for any
// number of parts. Only the last "**" is ever tried with more parts, so the cost is bounded by the product of both lengths.
func Matches(pattern, name []string) bool {
	return matchStars(len(pattern), len(name),
		func(p int) bool { return pattern[p] == "**" },
		func(p, n int) bool {
			ok, err := path.Match(pattern[p], name[n])
			return ok && err == nil
		})
}

// matchStars matches a sequence of items against a pattern in which a star stands for any number of them.
func matchStars(patternLen, items int, isStar func(p int) bool, matches func(p, n int) bool) bool {
	p, n := 0, 0
	star, from := -1, 0 // the last star, and the item at which what follows it was tried
	for n < items {
		switch {
		case p < patternLen && isStar(p):
			star, from = p, n
			p++
		case p < patternLen && matches(p, n):
			p++
			n++
		case star < 0:
			return false
		default:
			from++
			p, n = star+1, from
		}
	}
	for p < patternLen && isStar(p) {
		p++
	}
	return p == patternLen
}
